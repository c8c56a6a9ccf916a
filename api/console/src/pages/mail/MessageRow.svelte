<!-- A message of the outbox; a mail opens in place. -->
<script lang="ts">
  import { words } from '../../words';
  import { duration, instant } from '../../lib/countdown';
  import type { Outbox } from '../../lib/dto';
  import { fullTime, shortTime } from '../../lib/format';
  import { safeText } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';
  import { route } from '../../state/route.svelte';
  import HostText from '../../components/HostText.svelte';
  import Timestamp from '../../components/Timestamp.svelte';
  import MailText from './MailText.svelte';
  import { inFull } from './mail';

  const { message }: { message: Outbox['items'][number] } = $props();

  const texts = words.notifications;
  const COLUMNS = 4;
  const {
    id,
    channel,
    to,
    state,
    attempts,
    host,
    next_attempt_at: next,
    ended_at: ended,
    error,
  } = $derived(message);
  const kind = $derived(texts.kinds[message.kind] ?? safeText(message.kind));
  const open = $derived(channel === 'mail' && route.params.get('open') === String(id));
</script>

<tr>
  <th scope="row" class="first kind">
    {#if channel === 'mail'}
      <button
        type="button"
        class="link"
        aria-expanded={open}
        onclick={() => route.filter({ open: open ? null : id, page: route.params.get('page') })}
      >
        {kind}
      </button>
    {:else}{kind}{/if}
    <span class="dim small tabular">#{id}</span>
  </th>
  <td class="wide to">
    {#if to === null}{texts.channels.webhook}{:else}<bdi>{safeText(to)}</bdi>{/if}
  </td>
  <td data-label={texts.queued}><Timestamp at={message.queued_at} /></td>
  <td class="wide state">
    <span data-state={state}>{texts.states[state]}</span>
    {#if ended !== null}<Timestamp at={ended} />{/if}
    {#if host !== null}<span class="dim">{texts.onHost(safeText(host))}</span>{/if}
    {#if next !== null}
      {@const left = instant(next) - clock.now}
      <time class="dim tabular" datetime={next} title={fullTime(next)}>
        {left > 0 ? texts.nextAttempt(duration(left), shortTime(next, clock.now)) : texts.due}
      </time>
    {/if}
    {#if error !== null && state !== 'sent'}<p class="small">
        {texts.attempts(attempts)}: <HostText text={inFull(error)} />
      </p>{/if}
  </td>
</tr>
{#if open}<tr><td colspan={COLUMNS} class="wide letter"><MailText path="/outbox/{id}" /></td></tr>{/if}

<style>
  button::before {
    content: '▸ ';
  }

  button[aria-expanded='true']::before {
    content: '▾ ';
  }

  .wide {
    overflow-wrap: anywhere;
  }

  @media (min-width: 721px) {
    .kind,
    .to {
      width: 22%;
    }

    .state {
      width: 38%;
    }

    td.letter {
      padding: 0 0 12px;
      border-top: 0;
    }
  }

  [data-state] {
    margin-inline-end: 4px;
    color: var(--warn-text);
    font-weight: 600;
  }

  [data-state='failed'] {
    color: var(--bad);
  }

  [data-state='sent'] {
    color: var(--good);
  }
</style>
