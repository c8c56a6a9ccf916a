<!-- The servers that the user reaches, what is wrong with them, and their tasks. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import { query } from '../../lib/api';
  import { showsPast } from '../../state/past.svelte';
  import { route } from '../../state/route.svelte';
  import { isProvider, may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import PageHeader from '../../components/PageHeader.svelte';
  import Loading from '../../components/Loading.svelte';
  import MoreMenu from '../../components/MoreMenu.svelte';
  import { concerns } from '../alerts/concerns';
  import { openAlerts } from '../alerts/open';
  import type { ServerList } from '../compute/dto';
  import { Searched } from '../compute/searched.svelte';
  import Pagination, { pageIn } from '../compute/Pagination.svelte';
  import { mayAct } from '../compute/writes';
  import { Lazy } from '../protection/dashboard/lazy.svelte';
  import { lazyWithTexts } from './guest/lazy';
  import { forms } from './open-form.svelte';
  import Filters from './Filters.svelte';
  import { getPage } from './cache';
  import OpenForm from './OpenForm.svelte';
  import { filterOf, isAtWork, PER } from './servers';

  /** With a customer, the list is a part of that customer's page. */
  const { customer }: { customer?: string } = $props();

  /** A customer with at most this many servers gets no search, chips or checkboxes. */
  const FEW = 3;
  const texts = words.servers;
  const filter = $derived(filterOf(route.params, customer));
  const filterQuery = $derived(query(filter));
  const servers = new Searched<ServerList>(
    () =>
      `/vps${query({ ...filter, sort: route.params.get('sort') ?? 'trouble', page: pageIn('page'), per: PER })}`,
    { fetch: getPage, isBusy: ({ items }) => items.some(isAtWork) },
  ).show(({ id }) => id);
  const list = $derived(servers.shown);
  const ids = $derived(list?.items.map(({ id }) => id) ?? []);
  const open = openAlerts(() => (ids.length === 0 ? null : { vps: ids.toSorted().join() }));
  $effect(() => open.follow());

  const isWhole = $derived(customer !== undefined || filterQuery === '');
  const isEmpty = $derived(isWhole && servers.value?.total === 0);
  const isPlain = $derived(!isProvider() && isWhole && (list?.total ?? 0) <= FEW);
  const alerts = $derived(open.value ?? []);
  /**
   * The provider sees all alerts on the overview, and here only those of one customer. A dead host
   * has its own remark.
   */
  const shownAlerts = $derived(
    may('sip.read') && !customer && !route.params.has('customer')
      ? []
      : alerts.filter(
          (alert) => alert.subject.type !== 'host' && list?.items.some((server) => concerns(alert, server)),
        ),
  );

  const table = new Lazy(() => import('./Table.svelte'));
  $effect(() => void table.load());
  const tasks = lazyWithTexts(() => import('../tasks/Tasks.svelte'), 'tasks');
  const none = lazyWithTexts(() => import('./NoServers.svelte'), 'readiness');
  const batches = lazyWithTexts(() => import('./Batches.svelte'), 'batches');
  const stranded = new Lazy(() => import('./Stranded.svelte'));
  const deleted = lazyWithTexts(() => import('./deleted/Deleted.svelte'), 'deleted');
  const rows = lazyWithTexts(() => import('../alerts/Rows.svelte'), 'alerts');
  const outages = lazyWithTexts(() => import('../alerts/outages/Outages.svelte'), 'outages');
  $effect(() => {
    if (!isProvider() && !customer) void outages.load();
  });
  $effect(() => {
    if (list !== null && !customer && isProvider()) void tasks.load();
    if (list !== null && !isPlain && !isEmpty) void batches.load();
    if (isEmpty) void none.load();
    if (list !== null) void deleted.load();
    if (list?.counts.down) void stranded.load();
    if (shownAlerts.length > 0) void rows.load();
  });
</script>

{#if !customer}
  <PageHeader title={words.titles.servers} about={list === null ? '' : words.compute.servers(list.total)}>
    {#if mayAct('vps.edit') && !isProvider() && !isEmpty}
      <!-- A customer seldom needs a further server. -->
      <MoreMenu label={words.compute.menu(words.titles.servers)} inHead>
        <ActionButton kind="item" onclick={() => (forms.open = { form: 'create' })}>{texts.add}</ActionButton>
        <ActionButton kind="item" onclick={() => (forms.open = { form: 'import' })}>
          {texts.import}
        </ActionButton>
      </MoreMenu>
    {:else if mayAct('vps.edit')}
      <ActionButton onclick={() => (forms.open = { form: 'import' })}>{texts.import}</ActionButton>
      <ActionButton
        {...list?.counts.down ? {} : { kind: 'main' }}
        onclick={() => (forms.open = { form: 'create' })}
      >
        <Plus size={16} strokeWidth={1.75} />{texts.add}
      </ActionButton>
    {/if}
  </PageHeader>
{/if}

{#if !customer && !isEmpty && !isPlain}<Filters counts={list?.counts} />{/if}
{#if list === null || servers.problem !== null}<Loading resource={servers} />{/if}
{#if isEmpty}
  {#if none.Component !== null}<none.Component />{/if}
{:else if list !== null}
  {#if stranded.Component !== null && list.counts.down > 0}<stranded.Component
      {filter}
      down={list.counts.down}
    />{/if}
  {#if batches.Component !== null && !showsPast()}<batches.Component hasList={!customer} />{/if}
  {#if open.problem !== null}<Loading resource={open} />{/if}
  {#if rows.Component !== null}<rows.Component alerts={shownAlerts} isBrief />{/if}
  <div aria-busy={servers.isStale || table.Component === null}>
    {#if list.total === 0}<p>{words.blocks.nothing}</p>
    {:else if table.Component !== null}<table.Component
        {list}
        {filterQuery}
        {alerts}
        {isPlain}
        isOfCustomer={customer !== undefined}
      />{/if}
    <Pagination name="page" total={list.total} per={PER} isStale={servers.isStale} />
  </div>
{/if}

{#if outages.Component !== null}<outages.Component isLastDay />{/if}
{#if deleted.Component !== null}<deleted.Component kind="servers" {customer} />{/if}
{#if tasks.Component !== null}<tasks.Component per={5} />{/if}
<OpenForm />
