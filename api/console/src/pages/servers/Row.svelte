<!-- A server in the list. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../words';
  import { duration, instant } from '../../lib/countdown';
  import type { Alert } from '../../lib/dto';
  import { formatNumber } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import { showsPast } from '../../state/past.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import type { Server } from '../compute/dto';
  import { filterMark } from '../compute/filter-mark';
  import Actions from './Actions.svelte';
  import { failoverMark, marksOf } from './health';
  import Owner from './Owner.svelte';
  import Power from './Power.svelte';
  import { addressesInRow } from './servers';

  interface Props {
    server: Server;
    alerts: readonly Alert[];
    hasCustomer: boolean;
    /** Renders the row's checkbox. */
    pick: Snippet<[Server]> | null;
  }

  const { server, alerts, hasCustomer, pick }: Props = $props();

  const texts = words.servers;
  const page = $derived(`/servers/${server.id}`);
  const { shown, more } = $derived(addressesInRow(server, route.params.get('q') ?? ''));
  const marks = $derived(marksOf(server, alerts).map((mark) => texts.marks[mark]));
  /** The row mentions the alert, to explain why a server that looks healthy comes first. */
  const hasOnlyAlert = $derived(
    server.troubles[0] === 'alert' && marks.length === 0 && filterMark(server) === '',
  );
  const faults = $derived(
    [failoverMark(server), ...marks, hasOnlyAlert && texts.hasAlert].filter(Boolean).join(', '),
  );
  /** Seconds in each row would keep the whole table moving. */
  const old = (ms: number) => texts.old(duration(ms < 60_000 ? Math.max(ms, 0) : ms - (ms % 60_000)));
  const replicaAge = $derived(server.recovery?.age_seconds ?? null);
  const copied = $derived(
    server.shared_with?.length ? texts.shared.pool : replicaAge === null ? null : old(replicaAge * 1000),
  );
  const backedUp = $derived(server.backup && old(clock.now - instant(server.backup.taken_at)));
</script>

{#snippet count(label: string, value: number | null, min: number | null)}
  <td class="number" class:idle={server.state === 'stopped'} data-label={label}>
    {#if value !== null}{formatNumber(value)}{:else if min !== null}<span class="small nowrap">
        {texts.atLeast(formatNumber(min))}
      </span>{:else}<span class="dim small">
        {server.state === 'stopped' ? '–' : words.compute.states.unknown.toLowerCase()}
      </span>{/if}
  </td>
{/snippet}

{#snippet age(kind: 'copy' | 'backup', text: string | null)}
  {@const isMissing = server.troubles.includes(`no_${kind}`)}
  {@const isLate = server.troubles.includes(`late_${kind}`)}
  <td class="tabular" class:warn={isMissing || isLate} data-label={texts[kind]}>
    <span class="nowrap">{isMissing ? texts.missing : (text ?? '–')}</span>{isLate ? `, ${texts.late}` : ''}
  </td>
{/snippet}

<tr class:ticks={pick !== null}>
  {#if pick !== null}<td class="pick">{@render pick(server)}</td>{/if}
  <th scope="row" class="wide">
    <a class="name" href={page} title={server.name}><strong>{server.name}</strong></a>
    <div class="dim small nowrap">
      {#each shown as address (address)}<div class="tabular">{address}</div>{:else}{texts.isolated}{/each}
      {#if server.service.pbx}<div class="short" title={server.service.pbx}>{server.service.pbx}</div>{/if}
      {#if more > 0}<a class="line" href="{page}?part=network">{texts.moreAddresses(more)}</a>{/if}
    </div>
  </th>
  <td class="state">
    <Power {server} {alerts} />
    {#if faults !== ''}<a class="small line mark" href={page}>{faults}</a>{/if}
    {#if filterMark(server) !== ''}<a class="small line mark" href="{page}?part=limits">
        {filterMark(server)}
      </a>{/if}
  </td>
  {#if !showsPast()}
    {@render count(texts.phones, server.service.phones, server.service.at_least_phones)}
    {@render count(texts.calls, server.service.calls, null)}
  {/if}
  {#if hasCustomer}<td data-label={texts.customer}><span class="short"><Owner {server} /></span></td>{/if}
  {#if may('host.read')}<td data-label={words.compute.host}>
      <span class="short" title={server.host.name}>{server.host.name}</span>
    </td>{/if}
  {@render age('copy', copied)}
  {@render age('backup', backedUp)}
  <td class="act"><div class="buttons"><Actions {server} inRow /></div></td>
</tr>

<style>
  tr td.pick {
    padding: 0;
  }

  .name,
  .short {
    display: inline-block;
    max-width: 140px;
    overflow: hidden;
    text-overflow: ellipsis;
    vertical-align: bottom;
    white-space: nowrap;
  }

  .name {
    max-width: 190px;
    padding-block: 2px;
  }

  .short :global(a) {
    color: inherit;
    text-decoration-color: var(--line-strong);
  }

  .line {
    display: block;
    width: fit-content;
    padding-block: 4px;
  }

  .mark {
    max-width: 32ch;
    margin-inline-start: 15px;
  }

  .mark,
  tr td.warn {
    color: var(--warn-text);
  }

  .buttons {
    display: inline-flex;
    gap: 2px;
    vertical-align: middle;
  }

  @media (max-width: 720px) {
    tr {
      position: relative;
    }

    .ticks {
      padding-inline-start: 28px;
    }

    .pick {
      position: absolute;
      inset: 8px auto auto 0;
    }

    .act {
      position: absolute;
      inset: 10px 0 auto auto;
    }

    .state:has(.mark) {
      flex-basis: 100%;
    }

    tr td.idle {
      display: none;
    }
  }
</style>
