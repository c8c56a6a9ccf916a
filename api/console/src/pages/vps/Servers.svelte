<!-- The virtual servers that the user reaches, what is wrong with them, and their tasks. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Choice from '../../components/Choice.svelte';
  import Head from '../../components/Head.svelte';
  import Loading from '../../components/Loading.svelte';
  import Reset from '../../components/Reset.svelte';
  import Search from '../../components/Search.svelte';
  import { concerns } from '../alerts/concerns';
  import { openAlerts } from '../alerts/open';
  import type { Vps } from '../compute/dto';
  import { filterMark } from '../compute/filter-mark';
  import { mayAct } from '../compute/writes';
  import { Later } from '../dashboard/later.svelte';
  import { laterWithTexts } from '../guest/later';
  import { forms } from './asked.svelte';
  import { failoverMark, lampOf, marksOf } from './health';
  import { getServers } from './known';
  import OpenForm from './OpenForm.svelte';
  import { isAtWork, isChosen, matches, steadyOrder } from './servers';
  import Table from './Table.svelte';

  /** With a partition, the list is a part of that customer's page. */
  const { partition }: { partition?: string } = $props();

  const say = words.vps;
  const shared = words.compute;
  const order = steadyOrder();
  const servers = new Polled<Vps[]>(() => '/vps', { fetch: getServers, isBusy: (all) => all.some(isAtWork) });
  const open = openAlerts();
  $effect(() => servers.follow());
  $effect(() => open.follow());

  const all = $derived(
    order((servers.value ?? []).filter((vps) => vps.partition === (partition ?? vps.partition))),
  );
  const isEmpty = $derived(servers.value !== null && all.length === 0);
  const alerts = $derived(open.value ?? []);
  const search = $derived(route.params.get('q') ?? '');
  const stateOf = (vps: Vps) =>
    [
      shared.states[lampOf(vps, alerts).state],
      failoverMark(vps),
      filterMark(vps),
      ...marksOf(vps, alerts).map((mark) => say.marks[mark]),
    ].join(' ');
  const found = $derived(
    all.filter(
      (vps) => isChosen(vps, route.params, alerts) && (search === '' || matches(vps, stateOf(vps), search)),
    ),
  );
  const customers = $derived(
    [...new Set(all.map(({ partition }) => partition))].sort().map((name) => ({ value: name, text: name })),
  );
  const hosts = $derived(
    [...new Map(all.map(({ host }) => [host.id, host.name]))]
      .map(([value, text]) => ({ value, text }))
      .sort((a, b) => a.text.localeCompare(b.text)),
  );
  /** The provider has all alerts on the dashboard, and here those of one customer. A dead host has its own remark. */
  const told = $derived(
    may('sip.read') && !partition && !route.params.has('customer')
      ? []
      : alerts.filter((alert) => alert.subject.type !== 'host' && found.some((vps) => concerns(alert, vps))),
  );

  const tasks = laterWithTexts(() => import('../compute/Tasks.svelte'), 'tasks');
  const none = laterWithTexts(() => import('./NoServers.svelte'), 'readiness');
  const stranded = new Later(() => import('./Stranded.svelte'));
  const rows = laterWithTexts(() => import('../alerts/Rows.svelte'), 'alerts');
  $effect(() => {
    if (servers.value !== null && !partition) void tasks.load();
    if (isEmpty) void none.load();
    if (all.some(({ state }) => state === 'unknown')) void stranded.load();
    if (told.length > 0) void rows.load();
  });
</script>

{#if !partition}
  <Head title={words.titles.servers} about={servers.value === null ? '' : shared.servers(found.length)}>
    {#if mayAct('vps.edit')}
      <Act onclick={() => (forms.open = { form: 'import' })}>{say.import}</Act>
      <Act kind="main" onclick={() => (forms.open = { form: 'create' })}>
        <Plus size={16} strokeWidth={1.75} />{say.add}
      </Act>
    {/if}
  </Head>
{/if}

<Loading of={servers} />
{#if isEmpty}
  {#if none.Component !== null}<none.Component />{/if}
{:else if servers.value !== null}
  {#if !partition}
    <div class="filters">
      <Search hint={say.searchHint} />
      {#if customers.length > 1}<Choice
          name="customer"
          label={say.customer}
          choices={[{ value: '', text: say.allCustomers }, ...customers]}
        />{/if}
      {#if hosts.length > 1}<Choice
          name="host"
          label={shared.host}
          choices={[{ value: '', text: say.allHosts }, ...hosts]}
        />{/if}
      <Reset />
    </div>
  {/if}
  {#if stranded.Component !== null}<stranded.Component among={found} />{/if}
  {#if open.problem !== null}<Loading of={open} />{/if}
  {#if rows.Component !== null}<rows.Component alerts={told} />{/if}
  {#if found.length === 0}<p>{words.blocks.nothing}</p>{:else}<Table servers={found} {alerts} />{/if}
{/if}

{#if tasks.Component !== null}<tasks.Component per={5} />{/if}
<OpenForm />
