<!-- The graphs of a server or a host: a day by the minute, or 90 days by the hour. -->
<script lang="ts">
  import { words } from '../../../words';
  import { instant } from '../../../lib/countdown';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import type { History } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { decimal, size, speed } from '../../compute/units';
  import Graph from './Graph.svelte';

  const { id, kind = 'vps' }: { id: string; kind?: 'vps' | 'hosts' } = $props();

  /** A short history is drawn over at least this many steps. */
  const MIN_STEPS = 60;
  const texts = words.service;
  const step = $derived(route.params.get('step') === 'hour' ? 'hour' : 'minute');
  const history = new Polled<History>(() => `/${kind}/${id}/history?step=${step}`, { idleMs: 60_000 });
  $effect(() => history.follow());
  let hovered = $state<number | null>(null);

  const items = $derived((history.value?.items ?? []).map((item) => ({ ...item, at: instant(item.at) })));
  const stepMs = $derived((history.value?.step_seconds ?? 60) * 1000);
  const to = $derived(Math.ceil(clock.now / stepMs) * stepMs);
  const from = $derived(Math.min(items[0]?.at ?? to, to - MIN_STEPS * stepMs));
  const seriesOf = (metric: Exclude<keyof History['items'][number], 'at'>, unit = 1) => ({
    points: items.map(({ at, [metric]: value }) => ({ at, value: value === null ? null : value / unit })),
  });
  const graphs = $derived([
    { title: texts.graphs.phones, lines: [seriesOf('phones')], shown: decimal, base: 10 },
    { title: texts.graphs.calls, lines: [seriesOf('calls')], shown: decimal, base: 10 },
    {
      title: texts.graphs.traffic,
      lines: [
        { name: texts.received, ...seriesOf('received_bits_per_second', 1000) },
        { name: texts.sent, ...seriesOf('sent_bits_per_second', 1000) },
      ],
      shown: (kbps: number) => speed(kbps / 1000),
      base: 10,
    },
    {
      title: texts.graphs.processor,
      lines: [seriesOf('cpu_percent')],
      shown: (percent: number) => `${decimal(percent)}\u00a0%`,
      base: 10,
    },
    { title: texts.graphs.memory, lines: [seriesOf('memory_bytes')], shown: size, base: 2 },
    { title: texts.graphs.disk, lines: [seriesOf('disk_bytes')], shown: size, base: 2 },
  ] as const);
</script>

<Section
  title={texts.history}
  about={hovered === null ? '' : shortTime(new Date(hovered).toISOString(), clock.now)}
>
  {#snippet actions()}<QuerySelect
      name="step"
      label={texts.history}
      choices={Object.entries(texts.steps).map(([value, text]) => ({ value, text }))}
    />{/snippet}
  <Loading resource={history} />
  {#if items.length > 0}
    <div>
      {#each graphs as graph (graph.title)}<Graph {...graph} {from} {to} {stepMs} bind:hovered />{/each}
    </div>
  {:else if history.value?.complete === false}
    <p class="dim">{texts.historyUnknown}</p>
  {:else if history.value !== null}
    <EmptyState text={texts.noHistory} help={kind === 'vps' ? texts.noHistoryHelp[step] : ''} />
  {/if}
</Section>

<style>
  div {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(min(320px, 100%), 1fr));
    gap: 12px 32px;
  }
</style>
