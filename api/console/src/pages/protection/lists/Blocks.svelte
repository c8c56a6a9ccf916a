<script lang="ts">
  import { untrack } from 'svelte';
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../../words';
  import type { Block, BlockedCountry, Page } from '../../../lib/dto';
  import { blockKey, type Row } from '../../../lib/list';
  import { isFiltered, pageCount } from '../../../lib/view';
  import { BlocklistPage } from '../../../state/blocklist.svelte';
  import { clock } from '../../../state/clock.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import { addToList, type ListName } from '../../../state/lists';
  import { live } from '../../../state/live.svelte';
  import { releases } from '../../../state/releases.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import { Selection } from '../../../state/selection.svelte';
  import { may } from '../../../state/session.svelte';
  import BlockForm from '../../../components/BlockForm.svelte';
  import BlocksTable from '../../../components/BlocksTable.svelte';
  import Filters from '../../../components/Filters.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ListBar from '../../../components/ListBar.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import Pager from '../../../components/Pager.svelte';
  import SelectionBar from '../../../components/SelectionBar.svelte';

  const COUNTRIES_EVERY_MS = 30_000;

  const page = new BlocklistPage();
  const countries = new Resource<Page<BlockedCountry>>(() => '/blocks/countries', {
    every: COUNTRIES_EVERY_MS,
  });
  const selection = new Selection();
  let adding = $state(false);

  $effect(() => page.follow());
  $effect(() => countries.follow());
  $effect(() => {
    const view = page.view;
    untrack(() => {
      selection.clear();
      void page.load(view);
    });
  });
  $effect(() => {
    const now = clock.now;
    untrack(() => page.pass(now));
  });

  $effect(() => {
    if (!live.paused) untrack(() => void page.catchUp());
  });

  const list = $derived(page.list);
  const filtered = $derived(isFiltered(page.view));
  const pages = $derived(pageCount(list?.total ?? 0, page.view.per));
  const about = $derived(
    list === null
      ? ''
      : filtered
        ? words.lists.blocks.resultsFiltered(list.total)
        : words.lists.blocks.results(list.total),
  );

  /** Rows that are about to disappear offer no actions. */
  const open = $derived(
    (list?.rows ?? []).filter((row) => row.gone === null && releases.progress(row.block.address) === null),
  );
  const mayPick = $derived(may('sip.block') || may('sip.lists'));
  const keys = $derived(mayPick ? open.map(keyOf) : []);
  const selected = $derived(open.filter((row) => selection.has(keyOf(row))).map(({ block }) => block));
  const free = $derived(selected.filter(({ address }) => !address.includes('/')));

  function keyOf({ block }: Row): string {
    return blockKey(block);
  }

  function unblock(block: Block): void {
    if (hosts.writesRefused === null) void page.unblock(block);
  }

  function unblockSelected(): void {
    if (hosts.writesRefused !== null || free.length === 0) return;
    void page.unblockSeveral(free);
    selection.clear();
  }

  async function addSelectedToList(name: ListName): Promise<void> {
    const networks = [...new Set(selected.map(({ address }) => address))];
    if (
      (await addToList(
        name,
        networks.map((network) => ({ network, note: '', expires: null })),
      )) > 0
    )
      selection.clear();
  }
</script>

<PageHeader title={words.blocks.title} {about}>
  {#if may('sip.block')}
    <button
      type="button"
      class="button main"
      aria-disabled={hosts.writesRefused !== null}
      title={hosts.writesRefused}
      onclick={() => (adding = hosts.writesRefused === null)}
    >
      <Plus size={16} strokeWidth={1.75} />{words.lists.blocks.add}
    </button>
  {/if}
</PageHeader>

<Filters countries={countries.value?.items ?? []} />

{#if page.problem !== null}
  <p class="failed" role="alert">
    {words.blocks.failed}
    <ErrorMessage text={page.problem.message} />
    <button type="button" class="button small" onclick={() => page.load(page.view)}>
      {words.blocks.retry}
    </button>
  </p>
{/if}

{#if list === null}
  {#if page.problem === null}<div class="skeleton" aria-busy="true"></div>{/if}
{:else if list.rows.length > 0}
  <ListBar
    selection={mayPick ? selection : null}
    {keys}
    fresh={list.fresh.length}
    onshow={() => page.show()}
  />
  <div class:turning={page.isSwitching || live.status === 'lost'}>
    <BlocksTable rows={list.rows} {selection} {keys} refused={hosts.writesRefused} onunblock={unblock} />
  </div>
  <Pager page={page.view.page} {pages} onturn={(to) => page.turnTo(to)} />
  <SelectionBar {selection} count={selected.length}>
    {#if may('sip.block')}
      <button
        type="button"
        class="button small"
        aria-disabled={hosts.writesRefused !== null || free.length === 0}
        title={hosts.writesRefused ?? (free.length === 0 ? words.lists.blocks.networkRefused : null)}
        onclick={unblockSelected}
      >
        {words.blocks.unblock}
      </button>
    {/if}
    {#if may('sip.lists')}
      <button
        type="button"
        class="button small"
        aria-disabled={hosts.writesRefused !== null}
        title={hosts.writesRefused}
        onclick={() => addSelectedToList('allow')}
      >
        {words.addressMenu.allow}
      </button>
      <button
        type="button"
        class="button small"
        aria-disabled={hosts.writesRefused !== null}
        title={hosts.writesRefused}
        onclick={() => addSelectedToList('deny')}
      >
        {words.addressMenu.deny}
      </button>
    {/if}
  </SelectionBar>
{:else if filtered || page.view.page > 1}
  <p class="none">
    {words.blocks.nothing}
    <a href={route.with({ q: null, type: null, sanction: null, country: null })}>{words.blocks.clear}</a>
  </p>
{:else}
  <div class="none">
    <h2>{words.lists.blocks.none}</h2>
    <p class="dim">{words.lists.blocks.noneHelp}</p>
  </div>
{/if}

{#if adding}<BlockForm
    onclose={() => (adding = false)}
    onblocked={() => page.show()}
    onunblock={(address) => page.unblockAddress(address)}
  />{/if}

<style>
  .turning {
    filter: grayscale(1);
  }

  .none {
    padding-top: 24px;
  }

  .failed {
    padding-block: 8px;
    color: var(--bad);
  }

  .skeleton {
    height: 240px;
    border-radius: var(--round-large);
    background: var(--rail);
  }
</style>
