<script lang="ts">
  import { loadWords, words } from '../words';
  import { blocking, isHeard } from '../lib/cluster';
  import { chosen, USUAL } from '../lib/dashboard-range';
  import { served } from '../lib/dashboard-service';
  import type { Endpoint, Page } from '../lib/dto';
  import { between } from '../lib/range';
  import { clock } from '../state/clock.svelte';
  import { hosts } from '../state/cluster.svelte';
  import { Polled } from '../state/polled.svelte';
  import { route } from '../state/route.svelte';
  import { may, reachesAll } from '../state/session.svelte';
  import { SummaryPage } from '../state/summary.svelte';
  import Head from '../components/Head.svelte';
  import HostChip from '../components/HostChip.svelte';
  import Loading from '../components/Loading.svelte';
  import TimeRange from '../components/TimeRange.svelte';
  import type { Vps } from './compute/dto';
  import Charts from './dashboard/Charts.svelte';
  import Figures from './dashboard/Figures.svelte';
  import { Later } from './dashboard/later.svelte';
  import Service from './dashboard/Service.svelte';
  import { Trend } from './dashboard/trend.svelte';
  import { laterWithTexts } from './guest/later';
  import { getServers } from './vps/known';

  const idleMs = 10_000;
  const isNow = $derived(route.at === null);
  const hasAlerts = $derived(isNow || reachesAll());
  const servers = new Polled<Vps[]>(() => (isNow && may('vps.read') ? '/vps' : null), {
    idleMs,
    fetch: getServers,
  });
  const named = new Polled<Page<Endpoint>>(() => (isNow ? '/endpoints' : null), { idleMs });
  const attention = laterWithTexts(() => import('./alerts/Attention.svelte'), 'alerts');
  const hasAnswer = $derived(isNow && may('host.read'));
  const survival = laterWithTexts(() => import('./safety/Answer.svelte'), ['compute', 'safety']);
  $effect(() => servers.follow());
  $effect(() => named.follow());
  $effect(() => (hasAlerts ? void attention.load() : undefined));
  $effect(() => (hasAnswer ? void survival.load() : undefined));

  /** The first source of the service's figures that has failed or has not answered yet. */
  const lacking = $derived(
    [named, ...(may('vps.read') ? [servers] : [])].find(
      ({ value, problem }) => value === null || problem !== null,
    ),
  );

  const page = new SummaryPage();
  $effect(() => page.follow());
  // Again once the user resumes live updates.
  $effect(() => void page.load());

  const summary = $derived(page.summary);
  const all = $derived(hosts.cluster?.hosts ?? []);
  const unknown = $derived(all.filter((host) => !isHeard(host)).length);
  const blocked = $derived.by(() => {
    if (summary === null) return 0;
    const { dynamic, soft, denied } = summary.blocked_now;
    return dynamic + soft + denied;
  });
  const quiet = $derived(summary !== null && summary.attacks.total === 0 && blocked === 0);
  /** What the summary lacks is asked for after it, so that nothing is asked that an empty dashboard does not show. */
  const ready = $derived((summary !== null && !quiet) || (summary === null && page.problem !== null));

  const now = (): number => clock.read();
  const bounds = () => between(route.params, now(), USUAL);
  const isLastHour = $derived(chosen(route.params) === '1h');
  const trend = new Trend(bounds, now);
  const details = new Later(() => import('./dashboard/Details.svelte'));
  const empty = new Later(() => import('../components/Empty.svelte'));
  $effect(() => void (quiet ? empty : details).load());

  /** Only a young cluster, by the length of its log, is asked whether somebody has set it up. */
  const YOUNG = 10_000;
  const isYoung = $derived(
    may('settings.edit') &&
      route.at === null &&
      hosts.cluster !== null &&
      (hosts.cluster.applied ?? 0) < YOUNG,
  );
  const invitation = new Later(async () => {
    await loadWords(['setup']);
    return import('./setup/Invitation.svelte');
  });
  $effect(() => {
    if (isYoung) void invitation.load();
  });

  $effect(() => (ready && !isLastHour ? trend.follow() : undefined));
</script>

<Head
  title={words.dashboard.title}
  about={route.at === null && all.length > 0
    ? words.cluster.sentence(all.length, blocking(all).length, unknown)
    : ''}
>
  <TimeRange usual={USUAL} />
</Head>

{#if isNow}
  <div class="top service">
    {#if lacking === undefined}<Service
        served={served(servers.value ?? [], named.value?.items ?? [])}
      />{:else}<Loading of={lacking} />{/if}
    {#if all.length > 0}
      <ul class="hosts" aria-label={words.cluster.hosts}>
        {#each all as host (host.id)}<HostChip {host} />{/each}
      </ul>
    {/if}
  </div>
{/if}
{#if hasAlerts}<div class="alerts">
    {#if attention.Component !== null}<attention.Component />{/if}
  </div>{/if}
{#if hasAnswer && survival.Component !== null}<survival.Component />{/if}
{#if isYoung && invitation.Component !== null}<invitation.Component />{/if}

<div class="top">
  {#if summary !== null}
    <Figures {summary} inRange={quiet ? 0 : trend.total} />
  {:else if page.problem !== null}
    <p class="failed" role="alert">
      {words.dashboard.failed}
      {page.problem.message}
      <button type="button" class="button small" onclick={() => page.load()}>{words.blocks.retry}</button>
    </p>
  {:else}
    <div class="skeleton" aria-busy="true"></div>
  {/if}
</div>

{#if quiet}
  {#if empty.Component !== null}<empty.Component />{/if}
{:else if ready}
  {#if summary !== null}<Charts {summary} trend={isLastHour ? null : trend} />{/if}
  {#if details.Component !== null}<details.Component {summary} {blocked} {bounds} hosts={all} />{/if}
{/if}

<style>
  .top {
    display: flex;
    flex-wrap: wrap;
    justify-content: space-between;
    align-items: flex-start;
    gap: 20px 32px;
    min-height: 128px;
    padding-block: 20px;
  }

  .service {
    min-height: 104px;
  }

  .alerts {
    min-height: 50px;
    border-block: 1px solid var(--line);
  }

  .hosts {
    display: flex;
    flex-wrap: wrap;
    gap: 8px;
  }

  .failed {
    color: var(--bad);
  }

  .skeleton {
    width: min(480px, 100%);
    height: 64px;
    border-radius: var(--round-large);
    background: var(--rail);
  }
</style>
