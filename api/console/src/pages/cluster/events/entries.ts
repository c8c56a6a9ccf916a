/** Entries of the log as the page shows them. Pure. */

import { isAddress } from '../../../lib/address';
import { forPage } from '../../../lib/host-sentence';
import { safeText } from '../../../lib/text';
import { words } from '../../../words';
import { KINDS } from './kinds';
import type { components } from '$openapi';

export type Entry = components['schemas']['Entry'];
export type EntryEvent = Entry['events'][number];

export type Group = keyof typeof KINDS;
export const GROUPS = Object.keys(KINDS) as Group[];

export function readGroup(text: string | null): Group | null {
  return GROUPS.find((group) => group === text) ?? null;
}

/** The events of an entry that the filter is about. */
export function matching(entry: Entry, group: Group | null): EntryEvent[] {
  const kinds: readonly string[] | null = group === null ? null : KINDS[group];
  return kinds === null ? entry.events : entry.events.filter(({ kind }) => kinds.includes(kind));
}

/** Whether it is meant as the name of a server, a customer, a host or a user. */
export const isName = (text: string): boolean => /[a-z]/i.test(text) && !/^[\da-f]*:[\da-f:./]*$/i.test(text);

/** Whether the API accepts the text as an address or network. Half-typed text is not accepted. */
export function isSource(text: string): boolean {
  const [address = '', length, ...rest] = text.split('/');
  const max = address.includes(':') ? 128 : 32;
  return (
    rest.length === 0 &&
    isAddress(address) &&
    (length === undefined || (/^\d{1,3}$/.test(length) && Number(length) <= max))
  );
}

export function field(event: EntryEvent, name: string): string | null {
  const value = event.fields.find((candidate) => candidate.name === name)?.value;
  return typeof value === 'string' ? value : null;
}

/** The attacker or network that an event is about, as its sentence writes it. */
export function subject(event: EntryEvent): string | null {
  const network = field(event, 'source') ?? field(event, 'network') ?? field(event, 'address');
  return network?.replace(/^([\d.]+)\/32$|^([\da-f:]+)\/128$/, '$1$2') ?? null;
}

/**
 * Describes an event in the reader's language if that has a sentence for it. `host` returns a
 * host's name.
 */
export function describeEvent(event: EntryEvent, host: (id: string) => string): string {
  const rule = (name: string) => (words.rules as Record<string, string>)[name] ?? name;
  const fieldText = (name: string) =>
    [event.fields.find((candidate) => candidate.name === name)?.value ?? ''].flat().join(', ');
  if (event.fields.length === 0) return words.events.erased;
  return (
    words.events.sentences[event.kind]?.({ field: fieldText, host, rule }) ??
    forPage(event.sentence, Date.parse(event.observed_at))
  );
}

/**
 * Splits the sentence at its subject, which is shown as a link. Without a subject, all of it is in
 * `before`.
 */
export function splitAtSubject(
  event: EntryEvent,
  sentence = event.sentence,
): { before: string; subject: string | null; after: string } {
  const about = subject(event);
  const at = about === null ? -1 : sentence.indexOf(about);
  const end = at + (about?.length ?? 0);
  // `203.0.113.0` is also the beginning of `203.0.113.0/24`.
  if (at < 0 || /^[\w/]|^:\S/.test(sentence.slice(end)))
    return { before: sentence, subject: null, after: '' };
  return { before: sentence.slice(0, at), subject: about, after: sentence.slice(end) };
}

/** Escapes a sentence word by word, so that only overlong words are cut. */
export const escapeWords = (sentence: string) =>
  sentence
    .split(/(?<=\s)/)
    .map(safeText)
    .join('');

/** The administrator behind an entry; null if the system did it by itself. */
export function author(entry: Entry): string | null {
  const names = entry.events
    .map((event) => field(event, 'by'))
    .filter((name) => name !== null && name !== 'system');
  return names[0] ?? null;
}

/** An entry for a ticket or a message. */
export function asText(entry: Entry): string {
  const host = entry.host.name === '' ? entry.host.id : entry.host.name;
  const lines = entry.events.flatMap((event) => [
    event.sentence,
    ...event.fields.map(({ name, value }) => `  ${name}: ${[value].flat().join(', ')}`),
  ]);
  return [`${entry.index}  ${entry.at}  ${host}`, ...lines].join('\n');
}
