<!-- The first page: a lost host, four answers, alerts, and one line of attacks. -->
<script lang="ts">
  import { words } from '../../words';
  import { getAllBy } from '../../lib/all';
  import type { Endpoint } from '../../lib/dto';
  import { hosts } from '../../state/cluster.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import { may, reachesAll } from '../../state/session.svelte';
  import PageHeader from '../../components/PageHeader.svelte';
  import Loading from '../../components/Loading.svelte';
  import { openAlerts } from '../alerts/open';
  import { lazyWithTexts } from '../servers/guest/lazy';
  import { answersOf, isTrouble, type Overview } from './answers';
  import AttackLine from './AttackLine.svelte';
  import Card from './Card.svelte';

  /** The page checks whether the setup is done only while the log has fewer entries than this. */
  const YOUNG = 10_000;
  const texts = words.overview;
  const isNow = $derived(route.at === null);
  const hasAnswers = $derived(isNow && may('host.read'));
  const hasAlerts = $derived(isNow || reachesAll());
  const open = openAlerts();
  const counts = new Polled<Overview>(() => (hasAnswers ? '/overview' : null));
  const external = new Polled<Endpoint[]>(() => (hasAnswers ? '/endpoints' : null), {
    idleMs: 10_000,
    fetch: (path, signal) => getAllBy<Endpoint>(({ network }) => network, path, signal, { external: 'true' }),
  });
  const attention = lazyWithTexts(() => import('../alerts/Attention.svelte'), 'alerts');
  $effect(() => {
    if (hasAlerts) return open.follow();
  });
  $effect(() => counts.follow());
  $effect(() => external.follow());
  $effect(() => {
    if (hasAlerts) void attention.load();
  });

  const hasOutages = $derived(isNow && may('vps.read'));
  const outages = lazyWithTexts(() => import('../alerts/outages/Outages.svelte'), 'outages');
  $effect(() => {
    if (hasOutages) void outages.load();
  });

  const value = $derived(counts.value);
  const answers = $derived(
    value === null || external.value === null || (open.value === null && open.problem === null)
      ? []
      : answersOf(
          value,
          external.value.flatMap(({ service }) => service ?? []),
          open.value ?? [],
        ),
  );
  const urgent = $derived(answers.find(isTrouble));
  const maySetUp = $derived(isNow && may('settings.edit'));
  const isYoung = $derived(maySetUp && hosts.cluster !== null && (hosts.cluster.applied ?? 0) < YOUNG);
  const invitation = lazyWithTexts(() => import('../cluster/setup/Invitation.svelte'), 'setup');
  $effect(() => {
    if (isYoung) void invitation.load();
  });
</script>

{#snippet cards(isHostLost: boolean)}
  {#if hasAnswers}
    <Loading resource={external.problem === null ? counts : external} />
    <div>
      {#each answers as answer (answer.question)}<Card
          {answer}
          isMain={!isHostLost && answer === urgent}
        />{/each}
    </div>
  {/if}
{/snippet}

<PageHeader
  title={words.titles.overview}
  about={value === null || hosts.cluster === null
    ? ''
    : texts.size(value.health.servers, value.customers, hosts.cluster.hosts.length)}
>
  {#if maySetUp && value?.health.servers === 0}<a href="/setup">{texts.firstRun}</a>{/if}
  {#if isNow && may('partition.edit') && value?.customers === 0}<a href="/customers">
      {texts.firstCustomer}
    </a>{/if}
</PageHeader>

{#if hasAlerts && attention.Component !== null}<attention.Component
    {open}
    {hasAnswers}
    {cards}
  />{:else}{@render cards(false)}{/if}
{#if hasOutages && outages.Component !== null}<outages.Component isLastDay />{/if}
<AttackLine />
{#if isYoung && invitation.Component !== null}<invitation.Component />{/if}

<style>
  div {
    display: grid;
    grid-template-columns: repeat(4, minmax(0, 1fr));
    gap: 12px;
    min-height: 200px;
    padding-block: 16px 12px;
  }

  @media (max-width: 1240px) {
    div {
      grid-template-columns: repeat(2, minmax(0, 1fr));
    }
  }

  @media (max-width: 560px) {
    div {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
