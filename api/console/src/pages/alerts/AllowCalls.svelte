<!-- Allows the calls again that a burst has stopped at the servers of these alerts. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Alert } from '../../lib/dto';
  import { safeText } from '../../lib/text';
  import { attempt } from '../../state/attempt';
  import { refresh } from '../../state/polled.svelte';
  import { questions } from '../../state/questions.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';

  const { alerts, headline }: { alerts: readonly Alert[]; headline: string } = $props();

  const texts = words.alerts.allowCalls;
  // The host names this command for as long as calls are stopped.
  const stopped = $derived(alerts.filter(({ remedy }) => remedy.includes('palisade calls allow')));

  async function allow(): Promise<void> {
    const servers = stopped.map(({ subject }) => subject);
    const about = headline;
    const items = servers.map(({ name }) => safeText(name));
    if (!(await questions.ask({ title: texts.title, text: texts.text, items, yes: texts.allow }))) return;
    for (const { id } of servers)
      await attempt(about, () => api.write('POST', `/vps/${encodeURIComponent(id)}/allow-calls`));
    await refresh();
  }
</script>

{#if stopped.length > 0 && may('vps.edit') && route.at === null}
  <ActionButton kind="small" onclick={allow}>{texts.allow}</ActionButton>
{/if}
