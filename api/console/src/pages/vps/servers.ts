/** The rows of the list of servers, and the tabs of one server. Pure. */

import type { Alert } from '../../lib/dto';
import type { Vps } from '../compute/dto';
import { addressesOf, networksOf } from './cards';

/** More addresses would make one row as high as several. */
const ADDRESSES_IN_ROW = 1;

/** Returns a function that keeps each row where it first stood, through renames too. New rows come last. */
export function steadyOrder(): <Row extends { id: string }>(rows: readonly Row[]) => Row[] {
  let places = new Map<string, number>();
  return (rows) => {
    const sorted = rows.toSorted(
      (a, b) => (places.get(a.id) ?? places.size) - (places.get(b.id) ?? places.size),
    );
    places = new Map(sorted.map(({ id }, place) => [id, place]));
    return sorted;
  };
}

/** Whether every word occurs in what the row shows, or in one of the server's cards. */
export function matches(vps: Vps, state: string, search: string): boolean {
  const text = [
    vps.name,
    ...addressesOf(vps),
    ...vps.nics.map(({ mac }) => mac),
    vps.host.name,
    vps.template,
    vps.partition,
    ...networksOf(vps),
    state,
  ]
    .join(' ')
    .toLowerCase();
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}

/** Whether a server has the `customer`, the `host` and the kind of `alert` that the address bar names. */
export function isChosen(vps: Vps, params: URLSearchParams, alerts: readonly Alert[]): boolean {
  const kind = params.get('alert');
  const hasAlert =
    kind === null || alerts.some((alert) => alert.kind === kind && alert.subject.id === vps.id);
  return (
    hasAlert &&
    [null, vps.partition].includes(params.get('customer')) &&
    [null, vps.host.id].includes(params.get('host'))
  );
}

/** The first address and those that the search has found, and the number of the others. */
export function addressesInRow(vps: Vps, search: string): { shown: string[]; more: number } {
  const all = addressesOf(vps);
  const sought = search.toLowerCase().match(/\S+/g) ?? [];
  const shown = all.filter(
    (address, place) => place < ADDRESSES_IN_ROW || sought.some((word) => address.includes(word)),
  );
  return { shown, more: all.length - shown.length };
}

const PARTS = [
  'overview',
  'calls',
  'screen',
  'terminal',
  'output',
  'snapshots',
  'network',
  'limits',
  'storage',
  'recovery',
  'attacks',
  'tasks',
] as const;

/** The tabs of a server's page that this user gets. */
export function partsOf({
  mayEnter,
  seesAttacks,
  seesCalls,
  isMachine,
}: {
  mayEnter: boolean;
  seesAttacks: boolean;
  seesCalls: boolean;
  isMachine: boolean;
}): (typeof PARTS)[number][] {
  const isOffered: Record<string, boolean> = {
    screen: mayEnter && isMachine,
    terminal: mayEnter,
    output: mayEnter,
    attacks: seesAttacks,
    calls: seesCalls,
  };
  return PARTS.filter((name) => isOffered[name] ?? true);
}

/** Whether a task holds the server, so that the host refuses changes. */
export function isHeld({ state }: Vps): boolean {
  return state === 'creating' || state === 'moving' || state === 'deleting';
}

export function isAtWork({ task, state }: Vps): boolean {
  return task !== null || state === 'starting' || state === 'stopping';
}

/** Whether its processes run, whether or not phones reach them. */
export const isUp = ({ state }: Vps): boolean => ['running', 'not_answering', 'off_network'].includes(state);

/** Whether it makes sense to wait for a moment without a call. */
export const mayHaveCalls = ({ state }: Vps): boolean => state === 'running' || state === 'not_answering';
