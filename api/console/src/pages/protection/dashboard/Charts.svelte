<!-- Attacks of the last hour by the minute, those of the chosen range, and what they try. -->
<script lang="ts">
  import { words } from '../../../words';
  import { duration } from '../../../lib/countdown';
  import { attacksLink, chosen } from '../../../lib/dashboard-range';
  import type { Summary } from '../../../lib/dto';
  import { minuteOfDay, shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { route } from '../../../state/route.svelte';
  import AttackChart from '../../../components/AttackChart.svelte';
  import AttacksByType from '../../../components/AttacksByType.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import type { Trend } from './trend.svelte';

  /** `trend` is null while the last hour is the chosen range. */
  const { summary, trend }: { summary: Summary; trend: Trend | null } = $props();

  const MINUTE_MS = 60_000;

  const minutes = $derived(summary.attacks_per_minute);
  const dayOrTime = (time: number): string =>
    new Date(time).toDateString() === new Date(clock.now).toDateString()
      ? minuteOfDay(time)
      : shortTime(new Date(time).toISOString(), clock.now);
</script>

<div class="charts" class:two={trend !== null}>
  <AttackChart
    title={words.dashboard.pulse}
    summary={words.dashboard.pulseSummary}
    bars={minutes}
    since={clock.now - minutes.length * MINUTE_MS}
    step={MINUTE_MS}
    max={words.dashboard.pulsePeak}
    at={minuteOfDay}
    href="/attacks?range=1h"
    axis={[words.dashboard.hourAgo, words.dashboard.halfAgo, words.dashboard.now]}
  />
  {#if trend !== null}
    {#if trend.shown !== null}
      {@const { since, bars, step } = trend.shown}
      <AttackChart
        title={words.dashboard.trend}
        summary={(total, peak) => words.dashboard.trendSummary(total, peak, duration(step))}
        {bars}
        {since}
        {step}
        max={(peak) => words.dashboard.peak(peak, duration(step))}
        at={dayOrTime}
        href={attacksLink(route.params)}
        axis={[
          dayOrTime(since),
          dayOrTime(since + (bars.length * step) / 2),
          chosen(route.params) === null ? dayOrTime(since + bars.length * step) : words.dashboard.now,
        ]}
      />
    {:else if trend.problem !== null}
      <p role="alert">
        <ErrorMessage text={words.dashboard.partFailed(trend.problem)} />
        <button type="button" class="button small" onclick={() => trend.load()}>{words.blocks.retry}</button>
      </p>
    {:else}
      <div aria-busy="true"></div>
    {/if}
  {/if}
  <AttacksByType byType={summary.by_type} />
</div>

<style>
  .charts {
    display: grid;
    grid-template-columns: minmax(0, 1fr) 240px;
    gap: 24px 40px;
    min-height: 178px;
    padding-block: 20px 24px;
    border-top: 1px solid var(--line);
  }

  .two {
    grid-template-columns: minmax(0, 1fr) minmax(0, 1fr) 220px;
  }

  @media (max-width: 1100px) {
    .charts {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
