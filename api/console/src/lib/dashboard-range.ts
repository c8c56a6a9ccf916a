/**
 * The dashboard's range of time: how long its bars are, and the links to the attacks behind them.
 * Pure.
 */

import { query } from './api';
import { readRange, type Between, type Range } from './range';

/** Applies when the address bar has no range. */
export const DEFAULT_RANGE: Range = '24h';

const MINUTE = 60;
const HOUR = 60 * MINUTE;
/** The length of a bar, in seconds: each range has about sixty. */
const STEPS: Record<Range, number> = {
  '1h': MINUTE,
  '24h': HOUR / 2,
  '7d': 3 * HOUR,
  '30d': 12 * HOUR,
  '90d': 36 * HOUR,
};
const BARS = 60;

/** Returns the chosen preset, or null for custom bounds. */
export function chosen(params: URLSearchParams): Range | null {
  return params.has('since') || params.has('until')
    ? null
    : (readRange(params.get('range')) ?? DEFAULT_RANGE);
}

/** The length of a bar, in seconds. */
export function stepOf(params: URLSearchParams, bounds: Between, now: number): number {
  const range = chosen(params);
  if (range !== null) return STEPS[range];
  if (bounds.since === null) return STEPS['90d'];
  const end = bounds.until === null ? now : Date.parse(bounds.until);
  return Math.max(MINUTE, Math.ceil((end - Date.parse(bounds.since)) / 1000 / BARS / MINUTE) * MINUTE);
}

/**
 * A bar for each step from `since` to `until`: the API has none before the first attack and after
 * the last.
 */
export function fill(
  buckets: readonly { since: string; attacks: number }[],
  since: number,
  until: number,
  step: number,
): { since: number; bars: number[] } {
  const first = Math.floor(since / step);
  const bars = Array<number>(Math.max(1, Math.ceil(until / step) - first)).fill(0);
  for (const bucket of buckets) {
    const index = Math.floor(Date.parse(bucket.since) / step) - first;
    if (index >= 0 && index < bars.length) bars[index] = bucket.attacks;
  }
  return { since: first * step, bars };
}

/** The attack log of the same range, with further filters. */
export function attacksLink(params: URLSearchParams, filters: Record<string, string> = {}): string {
  const range = chosen(params);
  const bounds = range === null ? { since: params.get('since'), until: params.get('until') } : { range };
  return `/attacks${query({ ...filters, ...bounds })}`;
}
