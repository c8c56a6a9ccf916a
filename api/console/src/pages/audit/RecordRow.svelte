<!-- An audit record; it opens in place. -->
<script lang="ts" module>
  import { words } from '../../words';
  import { instant } from '../../lib/countdown';
  import type { AuditRecord } from '../../lib/dto';
  import { ago, fullTime, timeOfDay } from '../../lib/format';
  import { safeText } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';
  import { route } from '../../state/route.svelte';
  import RecordDetails from './RecordDetails.svelte';
  import { describeRecord } from './describe';

  /** The date includes the weekday, since people ask what happened on Sunday. */
  const day = new Intl.DateTimeFormat(words.locale, {
    weekday: 'short',
    day: 'numeric',
    month: 'short',
    year: 'numeric',
  });
  const COLUMNS = 5;
</script>

<script lang="ts">
  const { record }: { record: AuditRecord } = $props();

  const texts = words.audit;
  const { seq, at, actor, result } = $derived(record);
  const open = $derived(route.params.get('open') === String(seq));
  const description = $derived(describeRecord(record, texts.actions));
  const actorName = $derived(actor.email ?? actor.name);
  const actorKind = $derived(
    actor.kind === 'user' ? '' : `${texts.kinds[actor.kind]} ${actor.token_name ?? ''}`,
  );
</script>

<tr>
  <th scope="row" class="first nowrap tabular" title={fullTime(at)}>
    <button
      type="button"
      class="link"
      aria-expanded={open}
      aria-label={texts.open(`${day.format(instant(at))} ${timeOfDay(instant(at))}`)}
      onclick={() => route.filter({ open: open ? null : seq })}
    >
      <time datetime={at}>{day.format(instant(at))}</time>
    </button>
    <p class="dim small">{timeOfDay(instant(at))}, {ago(at, clock.now)}</p>
  </th>
  <td class="wide who">
    {#if actorName !== ''}<a href={route.with({ user: actorName, upto: null })}>
        <bdi>{safeText(actorName)}</bdi>
      </a>{/if}
    <p class="dim small">
      <bdi>
        {safeText(
          [actor.name === actorName ? '' : actor.name, actorKind].filter((text) => text !== '').join(', '),
        )}
      </bdi>
    </p>
  </td>
  <td class="wide" lang={description.lang}>{safeText(description.text)}</td>
  <td class="mono">{record.source ?? ''}</td>
  <td>
    <span class:bad={result !== 'success'}>{texts.results[result]}</span>
    <p class="dim small nowrap">{record.sealed ? texts.sealed : texts.unsealed}</p>
  </td>
</tr>
{#if open}
  <tr class="details"><td colspan={COLUMNS} class="wide"><RecordDetails {record} /></td></tr>
{/if}

<style>
  button {
    min-width: 48px;
  }

  button::before {
    content: '▸ ';
  }

  button[aria-expanded='true']::before {
    content: '▾ ';
  }

  .wide {
    overflow-wrap: anywhere;
  }

  .who {
    width: 22%;
  }

  a {
    color: var(--ink);
    text-decoration-color: var(--line-strong);
  }

  .bad {
    color: var(--bad);
  }

  .details {
    background: var(--panel);
  }

  .details td {
    padding: 0 16px 16px;
  }
</style>
