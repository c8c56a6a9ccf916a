<!--
  Attacks over time, as bars. Each bar leads to its attacks; without a pointer, the chart leads to
  all of them.
-->
<script lang="ts">
  import { words } from '../words';
  import { query } from '../lib/api';
  import { axisTop } from '../lib/axis';
  import { formatNumber } from '../lib/format';

  interface Props {
    title: string;
    /** Describes the chart for screen readers. */
    summary: (total: number, peak: number) => string;
    bars: readonly number[];
    /** When the first bar begins, in milliseconds. */
    since: number;
    /** The length of a bar, in milliseconds. */
    step: number;
    /** Formats the value of the highest bar. */
    max: (peak: number) => string;
    /** Formats the time at which a bar begins. */
    at: (time: number) => string;
    /** The link to the attacks of all bars. */
    href: string;
    /** Texts below the bars. */
    axis: readonly string[];
  }

  const { title, summary, bars, since, step, max, at, href, axis }: Props = $props();

  const HEIGHT = 100;
  const STEP = 10;
  const BAR = 7;
  /** This minimum keeps one attack among thousands visible. */
  const MIN_HEIGHT = 3;

  const peak = $derived(Math.max(0, ...bars));
  const top = $derived(axisTop(peak));
  const total = $derived(bars.reduce((sum, n) => sum + n, 0));
  let hovered = $state<number | null>(null);
  const index = $derived(hovered === null ? null : Math.min(hovered, bars.length - 1));
  const link = $derived.by(() => {
    if (index === null) return href;
    const from = since + index * step;
    return `/attacks${query({ since: new Date(from).toISOString(), until: new Date(from + step).toISOString() })}`;
  });

  function height(n: number): number {
    return n && Math.max(MIN_HEIGHT, (n / top) * HEIGHT);
  }

  function point(move: PointerEvent & { currentTarget: Element }): void {
    const box = move.currentTarget.getBoundingClientRect();
    hovered = Math.max(Math.floor(((move.clientX - box.left) / box.width) * bars.length), 0);
  }
</script>

<figure>
  <figcaption>
    <h2>{title}</h2>
    <span class="dim tabular" aria-hidden="true">
      {index === null ? max(peak) : words.dashboard.barAt(bars[index] ?? 0, at(since + index * step))}
    </span>
  </figcaption>
  <div class="scale dim small tabular" aria-hidden="true">
    {#each [top, top / 2, 0] as n, number (number)}<span>{formatNumber(n)}</span>{/each}
  </div>
  <a
    href={link}
    aria-label={summary(total, peak)}
    onpointerdown={point}
    onpointermove={point}
    onpointerleave={() => (hovered = null)}
  >
    <svg
      aria-hidden="true"
      viewBox="0 0 {Math.max(1, bars.length) * STEP - (STEP - BAR)} {HEIGHT}"
      preserveAspectRatio="none"
    >
      {#each bars as n, number (number)}
        <rect
          class:pointed={number === index}
          x={number * STEP}
          y={HEIGHT - height(n)}
          width={BAR}
          height={height(n)}
        />
      {/each}
    </svg>
  </a>
  <div class="axis dim small" aria-hidden="true">
    {#each axis as text, number (number)}<span>{text}</span>{/each}
  </div>
</figure>

<style>
  figure {
    display: grid;
    grid-template-columns: auto minmax(0, 1fr);
    align-content: start;
    column-gap: 6px;
    min-width: 0;
  }

  figcaption {
    grid-column: 1 / -1;
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 0 12px;
    margin-bottom: 14px;
  }

  /* Each number stands at the height of its line. */
  .scale {
    display: grid;
    align-content: space-between;
    margin-block: -8px;
    text-align: end;
  }

  svg {
    display: block;
    width: 100%;
    height: 88px;
    border: solid var(--line-strong);
    border-width: 0 0 1px 1px;
    background: linear-gradient(var(--line) 1px, transparent 0) 0 0 / 100% 50%;
  }

  rect {
    fill: var(--accent);
    transition:
      y 400ms,
      height 400ms;
  }

  .pointed {
    fill: var(--bad);
  }

  .axis {
    grid-column: 2;
    display: flex;
    justify-content: space-between;
    margin-top: 4px;
  }
</style>
