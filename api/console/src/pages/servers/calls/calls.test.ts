import { expect, test } from 'vitest';
import type { Call, CallList, Leg, Message, Settings, Trace } from './dto';
import { extended, isRefusal, MAX_MESSAGES, rungsOf, textOf } from './ladder';
import { filterOf, sinceOf, steady } from './list';
import { countLine, mosLine } from './quality';
import { changeOf, erases } from './retention';
import { endOf, lanesOf } from './timeline';
import { verdictOf } from './verdict';

const PHONE = {
  call_id: 'a',
  inbound: true,
  side: 'phone',
  account: '101',
  address: '2001:db8::7',
  port: 5060,
} as Leg;
const CARRIER = { call_id: 'b', inbound: false, side: 'carrier', address: '192.0.2.9', port: 5060 } as Leg;

const verdictText = (call: Partial<Call>) =>
  Object.values(verdictOf({ blame: null, legs: [PHONE], ...call } as Call))
    .join(' ')
    .replaceAll('\u00a0', ' ');

test('a failed call names who refused it, with the status that began it', () => {
  expect([
    verdictText({ state: 'failed', status: 404, ended_by: 'server' }),
    verdictText({ state: 'failed', status: 499, ended_by: 'server' }),
    verdictText({
      state: 'failed',
      status: 503,
      ended_by: 'callee',
      legs: [PHONE, { ...CARRIER, status: 402 }],
    }),
    verdictText({
      state: 'failed',
      status: 503,
      ended_by: 'server',
      legs: [PHONE, { ...CARRIER, status: null }],
    }),
    verdictText({ state: 'failed', status: null }),
  ]).toEqual([
    'Failed with SIP 404. Refused by the telephone system: the number is unknown.',
    'Failed with SIP 499. Refused by the telephone system.',
    'Failed with SIP 503. Refused by the carrier 192.0.2.9 with SIP 402: the account has no credit.',
    'Failed with SIP 503. No final response came from the carrier 192.0.2.9.',
    'Failed. No final response came from the telephone system.',
  ]);
});

test('a failed leg is named, also behind an answer', () => {
  const legs = [PHONE, { ...CARRIER, side_is_guess: true }];
  expect([
    verdictText({
      state: 'completed',
      legs,
      failure: { code: 'no_response', leg: 1, by_peer: true, status: null },
    }),
    verdictText({
      state: 'dropped',
      failure: { code: 'no_acknowledgement', leg: 0, by_peer: true, status: null },
    }),
  ]).toEqual([
    'Answered by the telephone system. No response came from the peer 192.0.2.9.',
    'Dropped. No ACK came from phone 101 (2001:db8::7). Look at NAT and SIP ALG.',
  ]);
});

test('only a direction with audio has a lane', () => {
  const stretch = { inbound: false, from_second: 2, until_second: 9, state: 'good', peer: null } as const;
  const lanes = lanesOf([
    { ...PHONE, timeline: [stretch] },
    { ...CARRIER, timeline: [] },
  ]);
  expect([lanes.map(({ inbound }) => inbound), endOf(lanes)]).toEqual([[false], 9]);
});

test('bad sound has its side, its evidence and its cause', () => {
  const finding = {
    code: 'leaves_worse',
    leg: 0,
    loss_percent: 7.04,
    jitter_ms: 30,
    cause: 'throttling',
    amount: 1200,
    from_second: 5,
    until_second: 65,
    sent_to: null,
    comes_from: null,
    round_trip_ms: null,
  } as const;
  expect(verdictText({ blame: 'server', finding })).toMatch(
    /^Bad sound: .* server .* phone 101 .* 7 % .* 30 ms .* from 0:05 to 1:05.* throttled .* 1,200 ms\.$/,
  );
});

test('a number is found however it is written', () => {
  const numberFilter = (number: string) => filterOf(new URLSearchParams({ number }))['number'];
  expect(['+49 (0)30 1234-56', '030/123456', '104', '*97', 'desk-1'].map(numberFilter)).toEqual([
    '30123456',
    '30123456',
    '104',
    '*97',
    'desk-1',
  ]);
});

test('rows stay while new calls push them off the page, and leave when they are erased', () => {
  const list = (ids: string, more = false): CallList => ({
    items: [...ids].map((id) => ({ id }) as Call),
    more,
    gaps: [],
  });
  expect(steady(list('321'), list('543', true))).toEqual(list('321'));
  expect(steady(list('321'), list('43'))).toEqual(list('3'));
  expect(steady(list(''), list('1'))).toEqual(list('1'));
});

test('the caller is on the left, also at a proxy, and messages of one moment differ', () => {
  for (const id of ['a', 'b']) {
    const messages = [
      { micros: 1, call_id: 'a', inbound: true, source: '[2001:db8::7]:5060', destination: '' },
      { micros: 1, call_id: id, inbound: false, source: '', destination: '192.0.2.9:5060' },
    ] as Message[];
    expect(rungsOf(messages, [PHONE, { ...CARRIER, call_id: id }])).toMatchObject([
      { side: 'left', key: '1 0' },
      { side: 'right', key: '1 1' },
    ]);
  }
});

test('a message keeps its lines and shows its control characters', () => {
  expect(textOf({ text: 'BYE\r\nTo: \u202ea\rb\r\n\r\n' } as Message)).toBe('BYE\nTo: \\u202ea\\u000db');
});

test('a challenge is no refusal', () => {
  expect(
    ['401 Unauthorized', '403 Forbidden', 'BYE'].map((label) => isRefusal({ label } as Message)),
  ).toEqual([false, true, false]);
});

test('a live ladder is bounded, and hides no hole', () => {
  const trace = (n: number, more = false) => ({ messages: Array(n).fill({}), more }) as Trace;
  expect(extended(trace(2), trace(1))).toEqual(trace(3));
  expect(extended(trace(MAX_MESSAGES), trace(1))).toEqual(trace(MAX_MESSAGES, true));
  expect(extended(trace(2), trace(1, true))).toEqual(trace(1, true));
});

test('a time without calls counts as 0, and the mean MOS weighs each call alike', () => {
  const point = (at: number, calls: number, mos: number) => ({
    at: new Date(at).toISOString(),
    calls,
    measured: calls,
    mos,
    failed: 0,
    bad: 0,
  });
  const points = [point(0, 3, 4), point(2, 1, 2)];
  expect(countLine(points, 'calls', [0, 1, 2]).points.map(({ value }) => value)).toEqual([3, 0, 1]);
  expect([mosLine(points).overall, mosLine([]).overall]).toEqual([3.5, null]);
});

test('only a lower limit erases, and messages do not outlast their calls', () => {
  const before = {
    summary_days: 20,
    message_days: 7,
    max_summary_days: 30,
    max_message_days: 7,
    size_bytes: null,
  } as Settings;
  const change = (days: string) =>
    changeOf(before, { summary_days: days, message_days: '7', size_bytes: '0' });
  expect(['30', '0'].map(change)).toEqual([{ summary_days: 30 }, { summary_days: 0, message_days: 0 }]);
  expect(['30', '20', '19'].map((days) => erases(before, change(days)))).toEqual([false, false, true]);
  expect(() => change('31')).toThrow(/31/);
});

test('today begins at the reader’s midnight', () => {
  const since = sinceOf(new URLSearchParams('range=today'), new Date(2027, 0, 5, 9, 30).getTime());
  expect(since).toBe(new Date(2027, 0, 5).toISOString());
});
