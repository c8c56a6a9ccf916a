<!-- A page of servers, of which some can be selected. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Alert } from '../../lib/dto';
  import { showsPast } from '../../state/past.svelte';
  import { may, sessions } from '../../state/session.svelte';
  import RowCheckbox from '../../components/RowCheckbox.svelte';
  import SortHead from '../../components/SortHead.svelte';
  import type { Server, ServerList } from '../compute/dto';
  import { mayAct } from '../compute/writes';
  import { lazyWithTexts } from './guest/lazy';
  import Row from './Row.svelte';
  import { ServerSelection } from './selection.svelte';

  interface Props {
    list: ServerList;
    filterQuery: string;
    alerts: readonly Alert[];
    /** Whether the table has no checkboxes. */
    isPlain: boolean;
    isOfCustomer: boolean;
  }

  const { list, filterQuery, alerts, isPlain, isOfCustomer }: Props = $props();

  const texts = words.servers;
  const computeTexts = words.compute;
  const bulkActions = lazyWithTexts(() => import('./BulkActions.svelte'), 'batches');

  /** A new filter starts with an empty selection, since it may hide the selected servers. */
  const selection = $derived(new ServerSelection(filterQuery));
  const rows = $derived(list.items);
  const keys = $derived(rows.map(({ id }) => id));
  const selected = $derived(rows.filter(({ id }) => selection.has(id)));
  const mayPick = $derived(
    !isPlain && (['vps.operate', 'vps.takeover', 'replication.edit'] as const).some(mayAct),
  );
  const hasCustomer = $derived(!isOfCustomer && (sessions.me?.partitions.length ?? 0) > 1);
  $effect(() => selection.see(rows));
  $effect(() => {
    if (selected.length > 0) void bulkActions.load();
  });
</script>

{#snippet pick({ id, name }: Server)}<RowCheckbox {selection} key={id} {keys} {name} />{/snippet}

<table class="rows" aria-label={words.titles.servers}>
  <thead>
    <tr>
      {#if mayPick}<td class="pick">
          <input
            type="checkbox"
            data-pick-all
            aria-label={words.blocks.selectAll}
            checked={selected.length === keys.length}
            indeterminate={selected.length > 0 && selected.length < keys.length}
            onclick={({ currentTarget }) => selection.all(keys, currentTarget.checked)}
          />
        </td>{/if}
      <SortHead by="name">{computeTexts.server}</SortHead>
      <SortHead by="trouble" defaultOrder="trouble">{computeTexts.state}</SortHead>
      {#if !showsPast()}
        <SortHead by="phones" first="desc" class="number">{texts.phones}</SortHead>
        <SortHead by="calls" first="desc" class="number">{texts.calls}</SortHead>
      {/if}
      {#if hasCustomer}<SortHead by="partition">{texts.customer}</SortHead>{/if}
      {#if may('host.read')}<SortHead by="host">{computeTexts.host}</SortHead>{/if}
      <SortHead by="copy" first="desc">{texts.copy}</SortHead>
      <SortHead by="backup" first="desc">{texts.backup}</SortHead>
      <th><span class="unseen">{words.blocks.actions}</span></th>
    </tr>
  </thead>
  <tbody>
    {#each rows as server (server.id)}<Row
        {server}
        {alerts}
        {hasCustomer}
        pick={mayPick ? pick : null}
      />{/each}
  </tbody>
</table>
{#if bulkActions.Component !== null}<bulkActions.Component {selection} {selected} total={list.total} />{/if}

<style>
  input {
    width: 16px;
    height: 16px;
    margin: 0;
    vertical-align: text-bottom;
  }

  .pick {
    width: 26px;
  }

  @media (min-width: 721px) {
    .rows :global(tr .number + .number) {
      padding-inline-end: 32px;
    }
  }

  @media (max-width: 720px) {
    input {
      display: none;
    }
  }
</style>
