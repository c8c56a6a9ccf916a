import { expect, test } from 'vitest';
import { events as german } from '../../../words/de/cluster/events';
import {
  splitAtSubject,
  asText,
  author,
  field,
  isSource,
  matching,
  type Entry,
  type EntryEvent,
} from './entries';

function event(kind: string, sentence: string, fields: Record<string, string>): EntryEvent {
  return {
    kind,
    class: 'control',
    observed_at: '2026-01-02T03:00:00Z',
    sentence,
    subjects: [],
    fields: Object.entries(fields).map(([name, value]) => ({ name, value })),
  };
}

function entry(...events: EntryEvent[]): Entry {
  return {
    index: 7,
    at: '2026-01-02T03:00:00Z',
    command: '00',
    by: null,
    caused_by: null,
    host: { id: '2', name: 'proc2' },
    events,
  };
}

const DENIED = event('AddressDenied', 'Administrator "ana" denied 198.51.100.7 ("fraud").', {
  network: '198.51.100.7/32',
  by: 'ana',
});
const ATTACK = event('AttackObserved', '203.0.113.9 sent the User-Agent of an attack tool.', {
  source: '203.0.113.9',
});

test('the address of a sentence is found where the sentence has it', () => {
  expect(splitAtSubject(DENIED)).toEqual({
    before: 'Administrator "ana" denied ',
    subject: '198.51.100.7',
    after: ' ("fraud").',
  });
  expect(splitAtSubject(ATTACK)).toMatchObject({ before: '', subject: '203.0.113.9' });
  const network = event('AddressDenied', '203.0.113.0/24 is blocked.', { network: '203.0.113.0/24' });
  expect(splitAtSubject(network).subject).toBe('203.0.113.0/24');
  expect(
    splitAtSubject(event('AddressBlocked', 'Network 203.0.113.0/24 is blocked.', { source: '203.0.113.0' }))
      .subject,
  ).toBeNull();
  expect(splitAtSubject(event('HostActive', 'Host "a" answers again.', { host: '1' })).subject).toBeNull();
});

test('other languages tell the events that they have words for', () => {
  const describeInGerman = (about: EntryEvent) =>
    german.sentences[about.kind]?.({
      field: (name) => field(about, name) ?? '',
      host: (id) => `host${id}`,
      rule: (name) => name,
    });
  expect(
    describeInGerman(
      event('AddressDenied', '', { network: '198.51.100.7/32', by: 'ana', note: 'Betrug', until: 'removed' }),
    ),
  ).toBe('ana sperrte 198.51.100.7 auf Dauer („Betrug“).');
  expect(describeInGerman(event('HostActive', '', { host: '2' }))).toBe('host2 antwortet wieder.');
});

test('German has a whole sentence for every sample of every kind of event', () => {
  const samples = Object.entries(
    import.meta.glob<string>('../../../../../../log-format/golden/[A-Z]*.txt', {
      query: '?raw',
      import: 'default',
      eager: true,
    }),
  );
  expect(samples.length).toBeGreaterThan(300);
  for (const [name, sample] of samples) {
    const fields = [...sample.matchAll(/(\w+)=(?:"([^"]*)"|\[([^\]]*)\]|(\S*))/g)];
    const fieldOf = (wanted: string) =>
      fields
        .find(([, field]) => field === wanted)
        ?.slice(2)
        .join('') ?? '';
    const sentence = german.sentences[sample.split(/\s/)[0] ?? '']?.({
      field: fieldOf,
      host: (id) => `host${id}`,
      rule: (rule) => rule,
    });
    expect(sentence, name).toMatch(/\.$/);
    expect(sentence, name).not.toMatch(/undefined|NaN/);
  }
});

test('an entry names its administrator, not the system', () => {
  expect(author(entry(ATTACK, DENIED))).toBe('ana');
  expect(author(entry(event('AddressDelisted', 'x', { by: 'system' })))).toBeNull();
});

test('a filter leaves the events that it is about', () => {
  expect(matching(entry(ATTACK, DENIED), 'lists')).toEqual([DENIED]);
  expect(matching(entry(ATTACK, DENIED), null)).toHaveLength(2);
});

test.each([
  ['203.0.113.9', true],
  ['203.0.113.0/24', true],
  ['2001:db8::/32', true],
  ['203.0.113', false],
  ['203.0.113.0/33', false],
  ['203.0.113.0/', false],
])('%s is an address or network: %s', (text, expected) => {
  expect(isSource(text)).toBe(expected);
});

test('as text, an entry has its number, time, host, sentences and fields', () => {
  expect(asText(entry(ATTACK))).toBe(
    '7  2026-01-02T03:00:00Z  proc2\n203.0.113.9 sent the User-Agent of an attack tool.\n  source: 203.0.113.9',
  );
});
