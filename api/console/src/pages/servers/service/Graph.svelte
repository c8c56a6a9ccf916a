<!-- One metric over time, with one line or two. -->
<script lang="ts">
  import { words } from '../../../words';
  import { minuteOfDay } from '../../../lib/format';
  import { line, ticks, top, type Line } from './graph';

  interface Props {
    title: string;
    lines: readonly Line[];
    shown: (value: number) => string;
    /** Use 2 for bytes. */
    base: 2 | 10;
    /** The top of the axis, for a metric with a fixed scale. Each of its values gets a dot. */
    ceiling?: number | undefined;
    from: number;
    to: number;
    stepMs: number;
    /** The time under the pointer, which all graphs share. */
    hovered: number | null;
  }

  let { title, lines, shown, base, ceiling, from, to, stepMs, hovered = $bindable() }: Props = $props();

  const LEFT = 68;
  const RIGHT = 4;
  const TOP = 8;
  const BOTTOM = 88;
  /** A label of the time axis nearer than this to the edge would be cut. */
  const HALF_LABEL = 28;
  /** The newest point counts as the present for this many steps. */
  const RECENT_STEPS = 3;
  const texts = words.service;
  const day = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric' });
  let width = $state(320);

  const values = $derived(lines.flatMap(({ points }) => points.flatMap(({ value }) => value ?? [])));
  const max = $derived(Math.max(0, ...values));
  const highest = $derived(ceiling ?? top(max, base));
  const axis = $derived(ticks(from, to, -new Date(to).getTimezoneOffset() * 60_000));
  const x = (at: number) => LEFT + ((at - from) / (to - from)) * (width - LEFT - RIGHT);
  const y = (value: number) => BOTTOM - (value / highest) * (BOTTOM - TOP);

  /** The value under the pointer, or else the present one. */
  function reading({ points, overall }: Line): string {
    const time = hovered;
    if (time === null && typeof overall === 'number') return shown(overall);
    const value =
      (time === null
        ? points.findLast(({ at }) => to - at < RECENT_STEPS * stepMs)
        : points.find(({ at }) => Math.abs(at - time) <= stepMs / 2)
      )?.value ?? null;
    return value === null ? texts.unknown : shown(value);
  }

  function point({ offsetX }: PointerEvent): void {
    hovered = offsetX < LEFT ? null : from + ((offsetX - LEFT) / (width - LEFT - RIGHT)) * (to - from);
  }
</script>

<figure bind:clientWidth={width}>
  <figcaption>
    <strong>{title}</strong>
    {#each lines as series, index (index)}<span class="tabular nowrap" class:second={index > 0}>
        {series.name}
        {reading(series)}
      </span>{/each}
  </figcaption>
  <svg
    role="img"
    aria-label={values.length === 0 ? `${title}: ${texts.unknown}` : texts.graphAbout(title, shown(max))}
    width="100%"
    height="108"
    onpointermove={point}
    onpointerleave={() => (hovered = null)}
  >
    {#each values.length === 0 ? [0] : [0, highest / 2, highest] as value (value)}
      <line x1={LEFT} x2={width - RIGHT} y1={y(value)} y2={y(value)} />
      {#if values.length > 0}<text x={LEFT - 6} y={y(value) + 4} text-anchor="end">{shown(value)}</text>{/if}
    {/each}
    {#each axis.times.filter((at) => x(at) < width - HALF_LABEL) as at (at)}
      <line x1={x(at)} x2={x(at)} y1={BOTTOM} y2={BOTTOM + 4} />
      <text x={x(at)} y={BOTTOM + 16} text-anchor="middle">
        {axis.areDays ? day.format(at) : minuteOfDay(at)}
      </text>
    {/each}
    {#each lines as { points }, index (index)}<path
        class:second={index > 0}
        d={line(points, stepMs, x, y)}
      />{/each}
    {#if ceiling !== undefined}<path class="dots" d={line(lines[0]?.points ?? [], 0, x, y)} />{/if}
    {#if hovered !== null}<line class="pointer" x1={x(hovered)} x2={x(hovered)} y1={TOP} y2={BOTTOM} />{/if}
  </svg>
</figure>

<style>
  figcaption {
    display: flex;
    flex-wrap: wrap;
    gap: 0 10px;
  }

  span,
  path {
    color: var(--accent);
  }

  /* Without a dot, a single value between two gaps would be hard to see. */
  .dots {
    stroke-width: 5;
  }

  .second {
    color: var(--dim);
  }

  svg * {
    pointer-events: none;
  }

  line {
    stroke: var(--line);
  }

  .pointer {
    stroke: var(--line-strong);
  }

  text {
    fill: var(--dim);
    font-size: 11px;
  }

  path {
    fill: none;
    stroke: currentColor;
    stroke-width: 2;
    stroke-linecap: round;
    stroke-linejoin: round;
  }
</style>
