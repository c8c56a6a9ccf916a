<!-- The customers that the user reaches, those in trouble first. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import { query } from '../../lib/api';
  import { route } from '../../state/route.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import PageHeader from '../../components/PageHeader.svelte';
  import Loading from '../../components/Loading.svelte';
  import Search from '../../components/Search.svelte';
  import SortHead from '../../components/SortHead.svelte';
  import Chips from '../compute/Chips.svelte';
  import type { CustomerList } from '../compute/dto';
  import PhoneSort from '../compute/PhoneSort.svelte';
  import { Searched } from '../compute/searched.svelte';
  import { mayAct } from '../compute/writes';
  import Pagination, { pageIn } from '../compute/Pagination.svelte';
  import { lazyWithTexts } from '../servers/guest/lazy';
  import Row from './Row.svelte';

  const PER = 25;
  const CHIPS = [['all'], ['trouble', 'bad'], ['unsafe', 'warn']] as const;
  const texts = words.customers;
  const view = $derived({
    q: route.params.get('q')?.trim(),
    only: route.params.get('only'),
    sort: route.params.get('sort') ?? 'trouble',
    page: pageIn('page'),
  });
  const customers = new Searched<CustomerList>(
    () => `/partitions${query({ ...view, health: 'true', per: PER })}`,
    {
      isBusy: ({ items }) => items.some(({ state }) => state === 'removing'),
    },
  ).show(({ name }) => name);
  const form = lazyWithTexts(() => import('./panels/NewCustomer.svelte'), ['readiness', 'safety', 'servers']);
  const removed = lazyWithTexts(() => import('../servers/deleted/Deleted.svelte'), 'deleted');
  let adding = $state(false);

  $effect(() => {
    if (adding) void form.load();
  });
  $effect(() => {
    if (mayAct('partition.edit')) void removed.load();
  });

  const list = $derived(customers.shown);
  const hasHealth = $derived(list?.items.some(({ health }) => health !== null));
  const chips = $derived(
    CHIPS.map(([name, tone]) => ({
      text: texts.only[name],
      href: route.with({ only: name === 'all' ? null : name }),
      current: name === (view.only ?? 'all'),
      count: list?.counts?.[name],
      tone,
    })),
  );
</script>

<PageHeader title={words.titles.customers}>
  {#if mayAct('partition.edit')}<ActionButton kind="main" onclick={() => (adding = true)}>
      <Plus size={16} strokeWidth={1.75} />{texts.add}
    </ActionButton>{/if}
</PageHeader>

{#if list === null || list.counts}<Chips label={words.compute.show} {chips} />{/if}
<div class="filters">
  <Search hint={texts.searchHint} />
  <PhoneSort
    orders={{ name: words.compute.name, '-phones': texts.phones, '-servers': words.titles.servers }}
  />
</div>
{#if list === null || customers.problem !== null}<Loading resource={customers} />{/if}
{#if list?.total === 0}
  <p>{words.blocks.nothing} <a href="/customers">{words.blocks.clear}</a></p>
{:else if list !== null}
  <table class="rows" aria-label={words.titles.customers} aria-busy={customers.isStale}>
    <thead>
      <tr>
        <SortHead by="name">{words.compute.customer}</SortHead>
        <SortHead by="trouble" defaultOrder="trouble">{words.compute.state}</SortHead>
        {#if hasHealth}
          <SortHead by="phones" first="desc" class="number">{texts.phones}</SortHead>
          <SortHead by="calls" first="desc" class="number">{texts.calls}</SortHead>
          <SortHead by="servers" first="desc" class="number">{words.titles.servers}</SortHead>
        {/if}
        <SortHead by="users" first="desc" class="number">{words.titles.users}</SortHead>
        {#if hasHealth}<th class="safety">{texts.safety}</th>{/if}
        <th><span class="unseen">{words.blocks.actions}</span></th>
      </tr>
    </thead>
    <tbody>
      {#each list.items as customer (customer.name)}<Row {customer} />{/each}
    </tbody>
  </table>
  <Pagination name="page" total={list.total} per={PER} isStale={customers.isStale} />
{/if}

{#if removed.Component !== null}<removed.Component kind="customers" />{/if}
{#if adding && form.Component !== null}<form.Component onclose={() => (adding = false)} />{/if}

<style>
  @media (min-width: 721px) {
    .rows :global(.safety) {
      padding-inline-start: 20px;
    }
  }
</style>
