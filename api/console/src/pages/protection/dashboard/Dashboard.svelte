<script lang="ts">
  import { words } from '../../../words';
  import { blockers } from '../../../lib/cluster';
  import { chosen, DEFAULT_RANGE } from '../../../lib/dashboard-range';
  import { between } from '../../../lib/range';
  import { clock } from '../../../state/clock.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import { route } from '../../../state/route.svelte';
  import { SummaryPage } from '../../../state/summary.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import HostChip from '../../../components/HostChip.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import TimeRange from '../../../components/TimeRange.svelte';
  import Charts from './Charts.svelte';
  import Totals from './Totals.svelte';
  import { Lazy } from './lazy.svelte';
  import { Trend } from './trend.svelte';

  const page = new SummaryPage();
  $effect(() => page.follow());
  // This runs again when the user resumes live updates.
  $effect(() => void page.load());

  const summary = $derived(page.summary);
  const allHosts = $derived(hosts.cluster?.hosts ?? []);
  const blocked = $derived.by(() => {
    if (summary === null) return 0;
    const { dynamic, soft, denied } = summary.blocked_now;
    return dynamic + soft + denied;
  });
  const quiet = $derived(summary !== null && summary.attacks.total === 0 && blocked === 0);
  /**
   * Further data is requested only after the summary, so that an empty dashboard requests nothing
   * that it does not show.
   */
  const ready = $derived((summary !== null && !quiet) || (summary === null && page.problem !== null));

  const now = (): number => clock.read();
  const bounds = () => between(route.params, now(), DEFAULT_RANGE);
  const isLastHour = $derived(chosen(route.params) === '1h');
  const trend = new Trend(bounds, now);
  const details = new Lazy(() => import('./Details.svelte'));
  const empty = new Lazy(() => import('../../../components/NoAttacks.svelte'));
  $effect(() => void (quiet ? empty : details).load());

  $effect(() => {
    if (ready && !isLastHour) return trend.follow();
  });
</script>

<PageHeader
  title={words.dashboard.title}
  about={route.at === null && allHosts.length > 0 ? words.cluster.sentence(...blockers(allHosts)) : ''}
>
  <TimeRange defaultRange={DEFAULT_RANGE} />
</PageHeader>

<div class="top">
  {#if summary !== null}
    <Totals {summary} inRange={quiet ? 0 : trend.total} />
  {:else if page.problem !== null}
    <p class="failed" role="alert">
      {words.dashboard.failed}
      <ErrorMessage text={page.problem.message} />
      <button type="button" class="button small" onclick={() => page.load()}>{words.blocks.retry}</button>
    </p>
  {:else}
    <div class="skeleton" aria-busy="true"></div>
  {/if}
  {#if route.at === null && allHosts.length > 0}
    <ul class="hosts" aria-label={words.cluster.hosts}>
      {#each allHosts as host (host.id)}<HostChip {host} />{/each}
    </ul>
  {/if}
</div>

{#if quiet}
  {#if empty.Component !== null}<empty.Component />{/if}
{:else if ready}
  {#if summary !== null}<Charts {summary} trend={isLastHour ? null : trend} />{/if}
  {#if details.Component !== null}<details.Component {summary} {blocked} {bounds} hosts={allHosts} />{/if}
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
