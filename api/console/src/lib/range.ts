/** The range of time that a page shows: `?range=7d`, or `?since=…&until=…`. Pure. */

export const RANGES = ['1h', '24h', '7d', '30d', '90d'] as const;
export type Range = (typeof RANGES)[number];

const HOUR = 3_600_000;
const LENGTHS: Record<Range, number> = {
  '1h': HOUR,
  '24h': 24 * HOUR,
  '7d': 168 * HOUR,
  '30d': 720 * HOUR,
  '90d': 2160 * HOUR,
};

export interface Between {
  since: string | null;
  until: string | null;
}

export function readRange(text: string | null): Range | null {
  return RANGES.find((range) => range === text) ?? null;
}

/** The bounds for the API. An explicit start takes precedence over a preset range. */
export function between(params: URLSearchParams, now: number, defaultRange: Range | null = null): Between {
  const since = params.get('since');
  const until = params.get('until');
  if (since !== null || until !== null) return { since, until };
  const range = readRange(params.get('range')) ?? defaultRange;
  return { since: range === null ? null : new Date(now - LENGTHS[range]).toISOString(), until: null };
}
