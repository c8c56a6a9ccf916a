/** Outages that have one cause, and what they have cost. Pure. */

import type { components } from '$openapi';
import { words } from '../../../words';
import { duration, instant } from '../../../lib/countdown';
import { shortTime } from '../../../lib/format';

export type Outage = components['schemas']['Outage'];
export type Group = [Outage, ...Outage[]];

/** Outages with the same cause at one host belong together if they begin within this time. */
const TOGETHER_MS = 15 * 60_000;

/** Takes outages with the newest first, and keeps that order. */
export function byCause(all: readonly Outage[]): Group[] {
  const groups: Group[] = [];
  for (const outage of all) {
    const isNear = (other: Outage) => instant(other.from) - instant(outage.from) <= TOGETHER_MS;
    const group = groups.find(
      (candidate) =>
        candidate[0].cause === outage.cause &&
        candidate[0].host.id === outage.host.id &&
        candidate.some(isNear),
    );
    if (group === undefined) groups.push([outage]);
    else group.push(outage);
  }
  return groups;
}

export function lengthOf(group: Group): string {
  const longest = duration(Math.max(...group.map(({ seconds }) => seconds)) * 1000);
  if (group.some(({ until }) => until === null)) return words.outages.lasts(longest);
  return group.length === 1 ? longest : words.outages.upTo(longest);
}

export function costOf(group: Group, now: number): string {
  const texts = words.outages;
  const sum = (metric: (outage: Outage) => number | null) =>
    group.reduce((total, outage) => total + (metric(outage) ?? 0), 0);
  const losses = group.flatMap(({ lost_seconds: seconds }) => seconds ?? []);
  const since = group.length === 1 ? group[0].lost_since : null;
  const calls = sum((outage) => outage.calls_cut);
  const missing = sum((outage) => outage.phones_missing);
  const phones = sum((outage) => outage.phones);
  return [
    since === null
      ? losses.length > 0 && texts.lost(duration(Math.max(...losses) * 1000))
      : texts.lostSince(shortTime(since, now)),
    calls > 0 && texts.callsCut(calls),
    missing > 0 && texts.phonesMissing(missing),
    phones > 0 && phones === sum((outage) => outage.phones_back) && texts.phonesBack(phones),
  ]
    .filter(Boolean)
    .join(' ');
}
