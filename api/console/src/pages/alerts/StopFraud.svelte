<!-- Restricts the server of a toll fraud alert to domestic calls. -->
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

  const texts = words.alerts.fraud;
  // The host names this command for as long as the server may call abroad.
  const open = $derived(
    alerts.filter(({ kind, remedy }) => kind === 'toll-fraud' && remedy.includes('--trunks home')),
  );

  async function stop(): Promise<void> {
    const servers = open.map(({ subject }) => subject);
    const about = headline;
    const items = servers.map(({ name }) => safeText(name));
    if (!(await questions.ask({ title: texts.title, text: texts.text, items, yes: texts.stop }))) return;
    for (const { id } of servers)
      await attempt(about, () => api.write('PATCH', `/vps/${encodeURIComponent(id)}`, { trunks: 'home' }));
    await refresh();
  }
</script>

{#if open.length > 0 && may('vps.edit') && route.at === null}
  <ActionButton kind="small" onclick={stop}>{texts.stop}</ActionButton>
{/if}
