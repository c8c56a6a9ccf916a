<!-- Silences some alerts for a time, or says until when they are silenced. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Alert } from '../../lib/dto';
  import { shortTime } from '../../lib/format';
  import { attempt } from '../../state/attempt';
  import { clock } from '../../state/clock.svelte';
  import { refresh } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Menu from '../../components/Menu.svelte';

  const { alerts, headline }: { alerts: readonly Alert[]; headline: string } = $props();

  const texts = words.alerts;
  const id = $props.id();
  const until = $derived(alerts[0]?.silenced_until ?? null);

  /** Null ends the silence. */
  async function silence(seconds: number | null): Promise<void> {
    for (const alert of alerts) {
      const path = `/alerts/${encodeURIComponent(alert.id)}/silence`;
      if (
        (await attempt(headline, () =>
          seconds === null ? api.write('DELETE', path) : api.write('PUT', path, { seconds }),
        )) === null
      )
        break;
    }
    await refresh();
  }
</script>

{#if until !== null}<span class="dim small nowrap">{texts.silenced(shortTime(until, clock.now))}</span>{/if}
{#if alerts.length > 0 && may('host.operate') && route.at === null}
  <button
    type="button"
    class="button small plain"
    popovertarget={id}
    aria-label={texts.silenceNamed(headline)}
  >
    {texts.silence}
  </button>
  <Menu {id} label={texts.silence}>
    <p class="dim small">{texts.silenceHelp}</p>
    {#each Object.entries(texts.spans) as [seconds, text] (seconds)}<ActionButton
        kind="item"
        onclick={() => silence(Number(seconds))}
      >
        {text}
      </ActionButton>{/each}
    {#if until !== null}<ActionButton kind="item" onclick={() => silence(null)}>
        {texts.endSilence}
      </ActionButton>{/if}
  </Menu>
{/if}

<style>
  button {
    color: var(--dim);
  }

  p {
    padding-bottom: 6px;
  }
</style>
