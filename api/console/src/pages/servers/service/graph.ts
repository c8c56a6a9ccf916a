/** The axes and lines of a graph over time. Pure. */

export interface Point {
  at: number;
  value: number | null;
}

export interface Line {
  name?: string;
  points: readonly Point[];
  /** A sum or mean, which the caption shows in place of the present value. */
  overall?: number | null;
}

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const TICKS = [15 * MINUTE, HOUR, 3 * HOUR, 6 * HOUR, DAY, 2 * DAY, 7 * DAY, 14 * DAY, 28 * DAY];
const MAX_TICKS = 4;

/**
 * The top of an axis that starts at 0: at least `most` and 2, and its half is a round number too.
 */
export function top(max: number, base: 2 | 10): number {
  const power = base ** Math.floor(Math.log(Math.max(max, 2)) / Math.log(base));
  const factors = base === 2 ? [1, 2] : [1, 2, 4, 6, 8, 10];
  return power * (factors.find((factor) => factor * power >= Math.max(max, 2)) ?? base);
}

/** Round times of the reader's clock, which is `offset` ahead of UTC. */
export function ticks(from: number, to: number, offset: number): { times: number[]; areDays: boolean } {
  const step = TICKS.find((step) => (to - from) / step <= MAX_TICKS) ?? 28 * DAY;
  const first = Math.ceil((from + offset) / step) * step - offset;
  const count = Math.min(Math.floor((to - first) / step) + 1, MAX_TICKS + 1);
  return { times: Array.from({ length: count }, (_, index) => first + index * step), areDays: step >= DAY };
}

/** An SVG path. It breaks where a value is unknown or a step is missing; a point alone is a dot. */
export function line(
  points: readonly Point[],
  stepMs: number,
  x: (at: number) => number,
  y: (value: number) => number,
): string {
  const parts = points.map(({ at, value }, index) => {
    if (value === null) return '';
    const before = points[index - 1];
    const to = `${x(at).toFixed(1)} ${y(value).toFixed(1)}`;
    return before !== undefined && before.value !== null && at - before.at < 1.5 * stepMs
      ? `L${to}`
      : `M${to}h0`;
  });
  return parts.join('');
}
