<!-- An entry of the log as sentences; it opens in place for the fields of its events. -->
<script lang="ts">
  import History from '@lucide/svelte/icons/history';
  import { words } from '../../../words';
  import { formatNumber } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { route } from '../../../state/route.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import { author, type Entry, type EntryEvent } from './entries';
  import EntryDetails from './EntryDetails.svelte';
  import Sentence from './Sentence.svelte';

  /** `events` are those that match the page's filter. */
  const { entry, events, open }: { entry: Entry; events: EntryEvent[]; open: boolean } = $props();

  const texts = words.events;
  const COLUMNS = 5;
  /** A closed entry shows only this many sentences, since an import may have hundreds. */
  const SHOWN = 3;

  const by = $derived(author(entry));
  const host = $derived(entry.host.name === '' ? entry.host.id : safeText(entry.host.name));
  const more = $derived(entry.events.length - Math.min(events.length, SHOWN));

  function toggle(): void {
    route.filter({ open: open ? null : entry.index, page: route.params.get('page') });
  }
</script>

<tr class:open>
  <th scope="row" class="first">
    <button
      type="button"
      class="link mono"
      aria-expanded={open}
      aria-label={texts.open(entry.index)}
      onclick={toggle}
    >
      {formatNumber(entry.index)}
    </button>
  </th>
  <td class="time"><Timestamp at={entry.at} stacked /></td>
  <td class="wide happened">
    {#each events.slice(0, SHOWN) as event, index (index)}<p><Sentence {event} /></p>{/each}
    {#if more > 0 && !open}<p>
        <button type="button" class="link small" onclick={toggle}>{texts.more(more)}</button>
      </p>{/if}
  </td>
  <td class="by" data-label={texts.by}>
    {#if by === null}<a class="mono" href="/hosts/{entry.host.id}">{host}</a>
    {:else}<bdi>{safeText(by)}</bdi>
      <a class="under dim small" href="/hosts/{entry.host.id}">{texts.on(host)}</a>{/if}
  </td>
  <td class="act">
    <a
      class="then"
      href="/dashboard?at={entry.index}"
      aria-label={texts.then(entry.index)}
      title={texts.then(entry.index)}
    >
      <History size={16} strokeWidth={1.75} />
    </a>
  </td>
</tr>
{#if open}
  <tr class="details"><td colspan={COLUMNS} class="wide"><EntryDetails {entry} /></td></tr>
{/if}

<style>
  .link {
    text-decoration: underline;
    text-decoration-thickness: 1px;
    text-underline-offset: 3px;
  }

  th,
  .time,
  .by {
    white-space: nowrap;
  }

  .happened {
    width: 100%;
    overflow-wrap: anywhere;
  }

  .by a {
    color: var(--ink);
    text-decoration-color: var(--line-strong);
  }

  .by .under {
    display: block;
    color: var(--dim);
  }

  .then {
    display: inline-grid;
    place-items: center;
    width: 28px;
    height: 28px;
    border-radius: var(--round);
    color: var(--dim);
  }

  .then:hover {
    color: var(--accent);
    background: var(--accent-wash);
  }

  .details td {
    padding-block: 0 20px;
    border-top: 0;
  }

  .details:hover {
    background: none;
  }

  @media (max-width: 720px) {
    .details {
      border-top: 0;
    }
  }
</style>
