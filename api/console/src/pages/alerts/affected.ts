/** The servers that alerts affect, and what becomes of them. Pure. */

import { words } from '../../words';
import type { Affected, Alert, Fate } from '../../lib/dto';
import { safeText } from '../../lib/text';

const HEADLINE_ORDER: readonly Fate[] = [
  'moved',
  'being_taken_over',
  'failing_over',
  'needs_person',
  'no_point',
  'unknown',
  'stays_plugged_in',
];
/** A table lists the fates in this order, so that servers that need a person come first. */
const URGENT: readonly (Fate | null)[] = [
  'needs_person',
  'no_point',
  'failing_over',
  'being_taken_over',
  'unknown',
  'stays_plugged_in',
  'moved',
  null,
];

export const hasFates = ({ affected }: Pick<Alert, 'affected'>): boolean =>
  affected.some(({ fate }) => fate !== null);

/** Lists each server once, even if several alerts affect it. */
export function affectedBy(alerts: readonly Alert[]): Affected[] {
  const all = new Map(
    alerts.flatMap(({ affected }) => affected.map((item) => [item.server.id, item] as const)),
  );
  const { compare } = new Intl.Collator(words.locale, { numeric: true });
  return [...all.values()].sort(
    (a, b) => URGENT.indexOf(a.fate) - URGENT.indexOf(b.fate) || compare(a.server.name, b.server.name),
  );
}

/**
 * For example: `1 server is back, 2 wait for you, 26 have no copy.` It is empty if no fate is
 * known.
 */
export function tally(affected: readonly Affected[]): string {
  const texts = words.alerts;
  const parts = HEADLINE_ORDER.map((fate) => ({
    fate,
    n: affected.filter((item) => item.fate === fate).length,
  }))
    .filter(({ n }) => n > 0)
    .map(({ fate, n }, index) => `${texts.counted(n, index === 0)} ${texts.tally[fate][n === 1 ? 0 : 1]}`);
  return parts.length === 0 ? '' : `${parts.join(', ')}.`;
}

export function fateOf({ fate, to, hold }: Affected): string {
  if (fate === null) return '';
  const sentence = words.alerts.fates[fate](to === null ? null : safeText(to.name));
  return hold === null ? sentence : `${sentence}: ${words.alerts.holds[hold]}`;
}
