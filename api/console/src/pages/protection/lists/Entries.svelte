<!-- The entries of a list. -->
<script lang="ts">
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import { hosts } from '../../../state/cluster.svelte';
  import type { ListName } from '../../../state/lists';
  import type { Selection } from '../../../state/selection.svelte';
  import { may } from '../../../state/session.svelte';
  import Address from '../../../components/Address.svelte';
  import RowCheckbox from '../../../components/RowCheckbox.svelte';
  import TimeLeft from '../../../components/TimeLeft.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import { formatSize } from './lines';
  import type { Row } from './rows';

  interface Props {
    list: ListName;
    rows: Row[];
    selection: Selection;
    /** The keys of the rows that have not been removed. */
    keys: readonly string[];
    onedit: (row: Row) => void;
    onremove: (row: Row) => void;
  }

  const { list, rows, selection, keys, onedit, onremove }: Props = $props();

  const texts = words.lists;
  const refused = $derived(hosts.writesRefused);
  const other = $derived(list === 'deny' ? '/allow' : '/deny');
</script>

<table class="rows">
  <caption class="unseen">{texts.caption[list]}</caption>
  <thead>
    <tr>
      <th scope="col"><span class="unseen">{words.blocks.selection}</span></th>
      <th scope="col">{texts.network}</th>
      <th scope="col" class="number">{texts.addresses}</th>
      <th scope="col">{texts.note}</th>
      <th scope="col">{texts.by}</th>
      <th scope="col">{texts.since}</th>
      <th scope="col">{texts.expires}</th>
      <th scope="col"><span class="unseen">{words.blocks.actions}</span></th>
    </tr>
  </thead>
  <tbody>
    {#each rows as row (row.network)}
      <tr class:gone={row.gone} class:picked={selection.has(row.network)}>
        <td class="pick">
          {#if !row.gone && may('sip.lists')}<RowCheckbox
              {selection}
              key={row.network}
              {keys}
              name={row.network}
            />{/if}
        </td>
        <th scope="row" class="first"><Address address={row.network} strong /></th>
        <td class="number" data-label={texts.addresses}>
          <a
            href="/attacks?q={encodeURIComponent(`from:${row.network}`)}"
            title={texts.attacksFrom(row.network)}
          >
            {formatSize(row.addresses)}
          </a>
        </td>
        <td class="wide note">
          <bdi>{safeText(row.note)}</bdi>
          {#if row.shadowed_by !== null}
            <span class="shadow small">
              {texts.overruled[list][row.shadowed_by.extent]}
              <a class="mono" href="{other}?q={encodeURIComponent(row.shadowed_by.network)}">
                {row.shadowed_by.network}
              </a>
            </span>
          {/if}
        </td>
        <td data-label={texts.by}>{row.source === 'threshold' ? texts.afterBlocks : safeText(row.by)}</td>
        <td class="since" data-label={texts.since}><Timestamp at={row.since} stacked /></td>
        <td class="left" data-label={texts.expires}>
          {#if row.gone}<span class="dim">{texts.gone}</span>
          {:else if row.expires === null}<span class="dim">{texts.never}</span>
          {:else}<TimeLeft since={row.since} until={row.expires} />{/if}
        </td>
        <td class="act">
          {#if may('sip.lists')}
            <button
              type="button"
              class="button small"
              aria-label={texts.editNamed(row.network)}
              aria-disabled={refused !== null || row.gone}
              title={refused}
              onclick={() => refused === null && !row.gone && onedit(row)}
            >
              {texts.edit}
            </button>
            <button
              type="button"
              class="button small"
              aria-label={texts.removeNamed(row.network)}
              aria-disabled={refused !== null || row.gone}
              title={refused}
              onclick={() => refused === null && !row.gone && onremove(row)}
            >
              {texts.remove}
            </button>
          {/if}
        </td>
      </tr>
    {/each}
  </tbody>
</table>

<style>
  .pick {
    width: 28px;
  }

  tbody .pick {
    padding-inline-end: 8px;
  }

  .picked {
    background: var(--accent-wash);
  }

  .gone > * {
    background: var(--rail);
  }

  .number a {
    color: var(--ink);
    text-decoration-color: var(--line-strong);
  }

  .note {
    width: 34%;
    overflow-wrap: anywhere;
  }

  .shadow {
    display: block;
    color: var(--warn-text);
  }

  .shadow a {
    color: inherit;
    font-size: inherit;
  }

  .left {
    width: 120px;
  }

  @media (max-width: 720px) {
    tbody .pick {
      margin-inline-end: -12px;
      padding: 0;
    }

    .since :global(time) {
      flex-direction: row;
      gap: 6px;
    }

    tbody .pick:empty,
    .note:not(:has(.shadow)):has(bdi:empty) {
      display: none;
    }

    tbody .left {
      width: auto;
    }
  }
</style>
