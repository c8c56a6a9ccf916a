<script lang="ts">
  import { words } from '../words';
  import type { Block } from '../lib/dto';
  import { formatNumber, zone } from '../lib/format';
  import { blockKey, type Row } from '../lib/list';
  import { clock } from '../state/clock.svelte';
  import { releases } from '../state/releases.svelte';
  import type { Selection } from '../state/selection.svelte';
  import { may } from '../state/session.svelte';
  import Address from './Address.svelte';
  import Country from './Country.svelte';
  import EnforcementLights from './EnforcementLights.svelte';
  import RowCheckbox from './RowCheckbox.svelte';
  import Strikes from './Strikes.svelte';
  import TimeLeft from './TimeLeft.svelte';
  import UserAgent from './UserAgent.svelte';
  import Timestamp from './Timestamp.svelte';
  import BlockReason from './BlockReason.svelte';

  interface Props {
    rows: Row[];
    selection: Selection;
    /** The keys of the rows that can be selected. */
    keys: readonly string[];
    refused: string | null;
    onunblock: (block: Block) => void;
  }

  const { rows, selection, keys, refused, onunblock }: Props = $props();

  /** A network can be unblocked only if a user has denied it. */
  function reason(block: Block): string | null {
    return (
      refused ??
      (block.address.includes('/') && block.sanction !== 'permanent'
        ? words.lists.blocks.networkRefused
        : null)
    );
  }

  /** Replaces the countdown while an address is being unblocked. */
  function state(row: Row): string | null {
    const address = row.block.address;
    const progress = releases.progress(address);
    if (progress !== null && !releases.isDone(address)) return progress;
    if (row.gone !== null) return row.gone.how === 'lifted' ? words.blocks.lifted : words.blocks.unblocked;
    return progress;
  }
</script>

{#snippet none()}<span class="dim" aria-hidden="true">–</span><span class="unseen">
    {words.lists.blocks.notApplicable}
  </span>{/snippet}

<table>
  <caption class="unseen">{words.lists.blocks.caption}</caption>
  <thead>
    <tr>
      <th scope="col"><span class="unseen">{words.blocks.selection}</span></th>
      <th scope="col">{words.blocks.address}</th>
      <th scope="col">{words.blocks.why}</th>
      <th scope="col">{words.blocks.userAgent}</th>
      <th scope="col" class="number">{words.lists.blocks.hits}</th>
      <th scope="col">{words.lists.blocks.strikes}</th>
      <th scope="col">{words.blocks.unblocksIn}</th>
      <th scope="col">{words.blocks.hosts}</th>
      <th scope="col">{words.lists.blocks.since(zone(clock.now))}</th>
      <th scope="col"><span class="unseen">{words.blocks.actions}</span></th>
    </tr>
  </thead>
  <tbody>
    {#each rows as row (`${blockKey(row.block)} ${row.block.block_id}`)}
      {@const block = row.block}
      {@const leaving = state(row)}
      {@const why = reason(block)}
      {@const key = blockKey(block)}
      <tr class:gone={row.gone !== null} class:picked={selection.has(key)}>
        <td class="pick">
          {#if keys.includes(key)}<RowCheckbox {selection} {key} {keys} name={key} />{/if}
        </td>
        <th scope="row" class="address">
          {#if block.country !== undefined}<span class="country">
              {#if block.country !== null}<Country code={block.country} />{/if}
            </span>{/if}
          <Address address={block.address} strong />{#if block.port !== null}
            <span class="dim small nowrap">{words.blocks.port(block.port)}</span>{/if}
          {#if block.system !== undefined}<span class="dim small">
              {words.blocks.atSystem(block.system, block.port === null)}
            </span>{/if}
        </th>
        <td class="why"><BlockReason {block} /></td>
        {#if block.rule === null}
          <td class="agent none">{@render none()}</td>
          <td class="number none" data-label={words.lists.blocks.hits}>{@render none()}</td>
        {:else}
          <td class="agent"><UserAgent text={block.user_agent} known={block.known_user_agent} /></td>
          <td class="number tabular" data-label={words.lists.blocks.hits}>{formatNumber(block.count)}</td>
        {/if}
        <td class="strikes" class:none={block.rule === null} data-label={words.lists.blocks.strikes}>
          <Strikes strikes={block.strikes} threshold={block.threshold} />
        </td>
        <td class="left">
          {#if leaving !== null}<span class="leaving">{leaving}</span>
          {:else}<TimeLeft since={block.since} until={block.until} />{/if}
        </td>
        <td class="hosts" data-label={words.blocks.hosts}>
          {#if leaving === null && may('host.read')}<EnforcementLights {block} />{:else}{@render none()}{/if}
        </td>
        <td class="since"><Timestamp at={block.since} stacked /></td>
        <td class="act">
          {#if may('sip.block')}
            <button
              type="button"
              class="button small"
              aria-label={words.blocks.unblockNamed(block.address)}
              aria-disabled={why !== null || leaving !== null}
              title={why}
              onclick={() => why === null && leaving === null && onunblock(block)}
            >
              {words.blocks.unblock}
            </button>
          {/if}
        </td>
      </tr>
    {/each}
  </tbody>
</table>

<style>
  thead th {
    height: 32px;
    font-size: 12px;
    white-space: nowrap;
    padding-inline-end: 12px;
  }

  tbody td,
  tbody th {
    height: 48px;
    padding-block: 4px;
    padding-inline-end: 12px;
    border-top: 1px solid var(--line);
    color: var(--ink);
  }

  tbody tr:hover {
    background: var(--panel);
  }

  .pick {
    width: 28px;
  }

  tbody .pick {
    padding-inline-end: 8px;
  }

  .picked {
    background: var(--accent-wash);
  }

  .address {
    white-space: nowrap;
    text-align: start;
    font-weight: 400;
  }

  .address :global(.mono) {
    white-space: normal;
  }

  .country {
    display: inline-block;
    width: 20px;
  }

  .agent {
    width: 13%;
    max-width: 0;
    min-width: 120px;
  }

  .number {
    text-align: end;
  }

  .left {
    width: 136px;
  }

  .act {
    padding-inline-end: 0;
    text-align: end;
  }

  .gone > * {
    background: var(--rail);
  }

  .leaving {
    color: var(--dim);
  }

  @media (max-width: 1260px) {
    table,
    tbody {
      display: block;
    }

    thead {
      position: absolute;
      width: 1px;
      height: 1px;
      overflow: hidden;
      clip-path: inset(50%);
    }

    tbody tr {
      display: flex;
      flex-wrap: wrap;
      align-items: center;
      gap: 8px 20px;
      padding-block: 12px;
      border-top: 1px solid var(--line);
    }

    tbody td,
    tbody th {
      display: block;
      width: auto;
      height: auto;
      max-width: none;
      padding: 0;
      border: 0;
      text-align: start;
    }

    tbody .pick {
      margin-inline-end: -16px;
    }

    tbody .pick:empty {
      display: none;
    }

    tbody .address {
      order: 1;
      flex: 1 1 60%;
    }

    tbody .act {
      order: 2;
    }

    tbody .why {
      order: 3;
      flex: 1 1 50%;
    }

    tbody .left {
      order: 4;
      width: 112px;
    }

    tbody .agent {
      order: 5;
      flex: 1 0 100%;
      min-width: 0;
      max-width: 100%;
    }

    tbody .number,
    tbody .strikes,
    tbody .hosts {
      order: 6;
      display: flex;
      gap: 6px;
    }

    tbody .since {
      order: 7;
    }

    /* A dash keeps a column aligned, but means nothing once the cells are stacked. */
    tbody .none {
      display: none;
    }

    .since :global(time) {
      flex-direction: row;
      gap: 6px;
    }

    td[data-label]::before {
      content: attr(data-label);
      color: var(--dim);
    }
  }
</style>
