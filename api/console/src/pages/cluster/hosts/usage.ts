/** How full each host is, and the order of their list. Pure. */

import type { components } from '$openapi';
import { isResponding } from '../../../lib/cluster';
import type { Host } from '../../../lib/dto';

export type Usage = components['schemas']['HostUsage'];

export interface Row {
  host: Host;
  usage: Usage | undefined;
}

export interface Fill {
  used: number;
  max: number;
}

const fill = (used: number | null, max: number | null): Fill | null =>
  used === null || !max ? null : { used, max };
const share = (fill: Fill | null): number | null => fill && fill.used / fill.max;

/** The pool with the least room for its size. */
export function fullestPool({ pools }: Usage): (Fill & { name: string }) | null {
  const measured = pools.flatMap(({ name, total_bytes: max, free_bytes: free }) =>
    max && free !== null ? [{ name, used: max - free, max }] : [],
  );
  return measured.sort((a, b) => b.used / b.max - a.used / a.max)[0] ?? null;
}

export const FILLS = {
  processor: (usage: Usage) => fill(usage.cpu_percent, 100),
  memory: (usage: Usage) => fill(usage.memory_used_bytes, usage.memory_bytes),
  booked: (usage: Usage) => fill(usage.booked_memory_bytes, usage.bookable_memory_bytes),
  pool: fullestPool,
};

export type Measure = keyof typeof FILLS;
export const MEASURES = Object.keys(FILLS) as Measure[];

function metricOf(usage: Usage, by: string): number | null {
  if (by === 'servers') return usage.health.servers;
  if (by === 'dies') return usage.if_it_dies.no_copy + usage.if_it_dies.need_a_person;
  const measure = MEASURES.find((candidate) => candidate === by);
  return measure === undefined ? null : share(FILLS[measure](usage));
}

function troubleOf({ host, usage }: Row): number {
  if (!isResponding(host)) return 2;
  return Number(host.firewall.mode === 'failing' || (usage?.health.down ?? 0) > 0);
}

/**
 * Without `sort`, trouble comes first. A host whose metric is unknown comes last in both
 * directions.
 */
export function sorted(rows: readonly Row[], sort: string | null): Row[] {
  const named = rows.toSorted((a, b) => a.host.name.localeCompare(b.host.name, 'en', { numeric: true }));
  if (sort === null) return named.sort((a, b) => troubleOf(b) - troubleOf(a));
  if (sort === '-name') return named.reverse();
  const rank = ({ usage }: Row) => {
    const metric = usage === undefined ? null : metricOf(usage, sort.replace(/^-/, ''));
    return metric === null ? Number.MAX_SAFE_INTEGER : sort.startsWith('-') ? -metric : metric;
  };
  return named.sort((a, b) => rank(a) - rank(b));
}
