<!-- The quality of a telephone system, its offices and its trunks over time. -->
<script lang="ts">
  import { words } from '../../../words';
  import { query } from '../../../lib/api';
  import { shortTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { decimal } from '../../compute/units';
  import Graph from '../service/Graph.svelte';
  import type { Quality } from './dto';
  import Gaps from './Gaps.svelte';
  import type { Scope } from './links';
  import { countLine, mosLine } from './quality';

  const { scope }: { scope: Scope } = $props();

  const SPANS = { hour: { stepMs: 3_600_000, steps: 48 }, day: { stepMs: 86_400_000, steps: 30 } };
  const texts = words.calls;
  const step = $derived(route.params.get('step') === 'day' ? 'day' : 'hour');
  const quality = new Polled<Quality>(() => `/calls/quality${query({ ...scope, step })}`, { idleMs: 60_000 });
  $effect(() => quality.follow());
  let hovered = $state<number | null>(null);

  const { stepMs, steps } = $derived(SPANS[step]);
  const to = $derived(Math.floor(clock.now / stepMs) * stepMs);
  const from = $derived(to - steps * stepMs);
  const times = $derived(Array.from({ length: steps + 1 }, (_, index) => from + index * stepMs));
  const series = $derived(quality.value?.series.filter(({ points }) => points.length > 0) ?? []);

  const graphsOf = ({ side, points }: Quality['series'][number]) => [
    { title: texts.meanMos, lines: [mosLine(points)], ceiling: 5 },
    { title: side === null ? texts.badSound : texts.badFromHere, lines: [countLine(points, 'bad', times)] },
    {
      title: words.titles.calls,
      lines: [
        countLine(points, 'calls', times),
        { name: texts.failedCalls, ...countLine(points, 'failed', times) },
      ],
    },
  ];
</script>

<Section
  title={texts.quality}
  about={hovered === null
    ? ''
    : shortTime(new Date(Math.round(hovered / stepMs) * stepMs).toISOString(), clock.now)}
>
  {#snippet actions()}<QuerySelect
      name="step"
      label={texts.range}
      choices={Object.entries(texts.steps).map(([value, text]) => ({ value, text }))}
    />{/snippet}
  <Loading resource={quality} />
  <Gaps gaps={quality.value?.gaps.filter(({ code }) => !code.startsWith('messages_')) ?? []} />
  {#each series as peerSeries (`${peerSeries.side} ${peerSeries.address}`)}
    <h3>
      {peerSeries.side === null
        ? texts.wholeSystem
        : `${peerSeries.side === 'phone' ? texts.office : texts.trunk} ${safeText(peerSeries.address)}`}
    </h3>
    <div>
      {#each graphsOf(peerSeries) as graph (graph.title)}<Graph
          {...graph}
          shown={decimal}
          base={10}
          {from}
          {to}
          {stepMs}
          bind:hovered
        />{/each}
    </div>
  {:else}
    {#if quality.value !== null}<EmptyState text={texts.none} />{/if}
  {/each}
</Section>

<style>
  h3 {
    margin-block: 12px 8px;
    padding-top: 12px;
    border-top: 1px solid var(--line);
    color: var(--dim);
    font: inherit;
    overflow-wrap: anywhere;
  }

  div {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(280px, 100%), 1fr));
    gap: 12px 32px;
  }
</style>
