/** The rows of the list of servers. Pure. */

import type { Vps } from '../compute/dto';

/** Returns a function that keeps each row where it first stood, through renames too. New rows come last. */
export function steadyOrder(): <Row extends { id: string }>(rows: readonly Row[]) => Row[] {
  let places = new Map<string, number>();
  return (rows) => {
    const sorted = rows.toSorted((a, b) => (places.get(a.id) ?? places.size) - (places.get(b.id) ?? places.size));
    places = new Map(sorted.map(({ id }, place) => [id, place]));
    return sorted;
  };
}

/** Whether every word occurs in what the row shows. */
export function matches(vps: Vps, state: string, search: string): boolean {
  const text = [vps.name, vps.address, vps.mac, vps.host.name, vps.template, vps.partition, vps.network, state].join(' ').toLowerCase();
  return search.toLowerCase().split(/\s+/).every((word) => text.includes(word));
}

export function isAtWork({ task, state }: Vps): boolean {
  return task !== null || state === 'starting' || state === 'stopping';
}
