/** The log's entries about one address, as a timeline. Pure. */

import type { components } from '$openapi';

export type Entry = components['schemas']['Entry'];
type Event = components['schemas']['EntryEvent'];

/**
 * The kinds of events that decide something. The attacks that led to a decision are in the same
 * entry.
 */
export const DECISIONS = [
  'AddressBlocked',
  'AddressReleased',
  'AddressDenied',
  'AddressAllowed',
  'AddressDelisted',
  'NoteObserved',
  'StandingRemoved',
];

/** One entry of the log, or several with nothing but attacks. */
export interface TimelineItem {
  /** The log index of the newest entry. */
  index: number;
  at: string;
  host: string;
  events: Event[];
  /** The number of entries. */
  entries: number;
}

/**
 * Keeps the events about the address, the newest first. Attacks without a decision between them
 * become one item.
 */
export function timelineOf(entries: readonly Entry[], address: string): TimelineItem[] {
  const timeline: TimelineItem[] = [];
  for (const entry of entries) {
    const events = eventsAbout(entry.events, address);
    const last = timeline.at(-1);
    if (last !== undefined && isAttack(last.events) && isAttack(events)) last.entries += 1;
    else timeline.push({ index: entry.index, at: entry.at, host: entry.host.name, events, entries: 1 });
  }
  return timeline;
}

function isAttack(events: readonly Event[]): boolean {
  return events.every(({ kind }) => kind === 'AttackObserved');
}

/**
 * An entry may block many addresses at once. Without an event about this one, its network is meant.
 */
function eventsAbout(events: readonly Event[], address: string): Event[] {
  const aboutAddress = events.filter(({ fields }) =>
    fields.some(({ value }) =>
      [value].flat().some((text) => text === address || text.startsWith(`${address}/`)),
    ),
  );
  return aboutAddress.length > 0
    ? aboutAddress
    : events.filter(({ fields }) => fields.some(({ name }) => name === 'network')).slice(0, 1);
}
