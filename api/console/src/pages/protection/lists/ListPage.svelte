<!-- The allowlist or the denylist. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { LiveEvent } from '../../../lib/dto';
  import { hosts } from '../../../state/cluster.svelte';
  import { Listing, ROWS } from '../../../state/listing.svelte';
  import { removeFromList, type ListName } from '../../../state/lists';
  import { live } from '../../../state/live.svelte';
  import { route } from '../../../state/route.svelte';
  import { Selection } from '../../../state/selection.svelte';
  import { may } from '../../../state/session.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ListBar from '../../../components/ListBar.svelte';
  import ListEnd from '../../../components/ListEnd.svelte';
  import ResetFilters from '../../../components/ResetFilters.svelte';
  import Search from '../../../components/Search.svelte';
  import SelectionBar from '../../../components/SelectionBar.svelte';
  import AddForm from './AddForm.svelte';
  import EditForm from './EditForm.svelte';
  import Entries from './Entries.svelte';
  import ImportForm from './ImportForm.svelte';
  import { entryOf, reduceRows, type Listed, type Row } from './rows';

  const { list }: { list: ListName } = $props();

  const texts = words.lists;
  const USUAL_ROWS = 50;
  const entries = new Listing<Listed>(() => `/lists/${list}`, { params: ['q', 'sort'], isNew });
  const selection = new Selection();
  let rows = $state.raw<Row[]>([]);
  let open = $state.raw<{ kind: 'adding' | 'importing' } | { kind: 'editing'; row: Row } | null>(null);

  $effect(() => {
    void route.search;
    return untrack(() => entries.follow());
  });
  $effect(() => {
    rows = entries.answer?.items ?? [];
    untrack(() => selection.clear());
  });
  $effect(() => live.listen((event) => live.paused || applyEvent(event)));

  const refused = $derived(hosts.writesRefused);
  const total = $derived(entries.answer?.total ?? null);
  const about = $derived(
    total === null ? '' : entries.filtered ? texts.resultsFiltered(total) : texts.results(total),
  );
  const keys = $derived(rows.filter((row) => !row.gone).map(({ network }) => network));
  const selected = $derived(rows.filter((row) => !row.gone && selection.has(row.network)));

  function applyEvent(event: LiveEvent): void {
    rows = reduceRows(rows, list, event);
  }

  /** Whether an event adds a row that is not shown. */
  function isNew(event: LiveEvent): boolean {
    const entry = entryOf(list, event);
    return (
      entry !== null &&
      entry.log_index > (entries.answer?.as_of ?? 0) &&
      !rows.some(({ network }) => network === entry.network)
    );
  }

  async function remove(removed: Row[]): Promise<void> {
    if (refused !== null || removed.length === 0) return;
    if ((await removeFromList(list, removed)) === 0) return;
    for (const { network } of removed)
      applyEvent({ kind: 'delisted', data: { list, network, cause: 'manual', log_index: 0 } });
    selection.clear();
  }

  function show(kind: 'adding' | 'importing'): void {
    if (refused === null) open = { kind };
  }
</script>

<PageHeader title={words.titles[list]} {about}>
  <a
    class="button"
    href={api.download(`/lists/${list}/export`, { format: 'csv' })}
    download="{list}list.csv"
    title={texts.exportTitle}
  >
    {texts.export}
  </a>
  {#if may('sip.lists')}
    <button
      type="button"
      class="button"
      aria-disabled={refused !== null}
      title={refused}
      onclick={() => show('importing')}
    >
      {texts.import}
    </button>
    <button
      type="button"
      class="button main"
      aria-disabled={refused !== null}
      title={refused}
      onclick={() => show('adding')}
    >
      <Plus size={16} strokeWidth={1.75} />{texts.add}
    </button>
  {/if}
</PageHeader>

<search class="filters">
  <Search hint={texts.searchHint} />
  <QuerySelect
    name="sort"
    label={texts.sort}
    choices={Object.entries(texts.sorts).map(([value, name]) => ({ value, text: name }))}
  />
  <ResetFilters />
  <span class="per">
    <QuerySelect
      name="per"
      label={words.blocks.perPage}
      shown
      choices={[USUAL_ROWS, ...ROWS.filter((per) => per !== USUAL_ROWS)].map((per) => ({
        value: String(per),
        text: String(per),
      }))}
    />
  </span>
</search>

{#if rows.length > 0}
  <ListBar
    selection={may('sip.lists') ? selection : null}
    {keys}
    fresh={entries.fresh}
    onshow={() => entries.show()}
  />
  <Entries
    {list}
    {rows}
    {selection}
    {keys}
    onedit={(row) => (open = { kind: 'editing', row })}
    onremove={(row) => remove([row])}
  />
{/if}
<ListEnd list={entries}>
  <h2>{texts.empty[list]}</h2>
  <p class="dim">{texts.emptyHelp[list]}</p>
  <p class="order">{texts.order}</p>
  <ol>
    {#each texts.orders as step (step)}<li>{step}</li>{/each}
  </ol>
</ListEnd>
<SelectionBar {selection} count={selected.length}>
  {#if may('sip.lists')}
    <button
      type="button"
      class="button small"
      aria-disabled={refused !== null}
      title={refused}
      onclick={() => remove(selected)}
    >
      {texts.remove}
    </button>
  {/if}
</SelectionBar>

{#if open?.kind === 'adding'}<AddForm {list} onclose={() => (open = null)} onadded={() => entries.show()} />
{:else if open?.kind === 'importing'}<ImportForm
    {list}
    onclose={() => (open = null)}
    onadded={() => entries.show()}
  />
{:else if open?.kind === 'editing'}<EditForm {list} entry={open.row} onclose={() => (open = null)} />{/if}

<style>
  .per {
    margin-inline-start: auto;
  }

  .order {
    margin-top: 20px;
  }

  ol {
    margin-top: 8px;
    padding-inline-start: 20px;
    list-style: decimal;
  }

  li {
    padding-block: 2px;
  }
</style>
