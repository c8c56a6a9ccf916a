<!-- Dismisses those of the given alerts that a user may dismiss, after explaining the effect. -->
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

  const texts = words.alerts;
  const dismissibleAlerts = $derived(alerts.filter(({ dismissible }) => dismissible));

  async function dismiss(): Promise<void> {
    // An alert that opens while the question is shown stays open.
    const confirmed = dismissibleAlerts;
    const about = headline;
    const items = [...new Set(confirmed.map(({ subject }) => safeText(subject.name)))];
    const question = {
      title: texts.dismissTitle(confirmed.length),
      text: texts.dismissHelp,
      items,
      yes: texts.dismiss,
    };
    if (!(await questions.ask(question))) return;
    for (const { id } of confirmed) {
      const path = `/alerts/${encodeURIComponent(id)}/dismissal`;
      if ((await attempt(about, () => api.write('POST', path))) === null) break;
    }
    await refresh();
  }
</script>

{#if dismissibleAlerts.length > 0 && may('host.operate') && route.at === null}
  <ActionButton kind="small" label="{texts.dismiss}: {headline}" onclick={dismiss}>
    {texts.dismiss}
  </ActionButton>
{/if}
