import { expect, test } from 'vitest';
import type { Explanation } from '../../../lib/dto';
import { sampleAttack } from '../../../lib/samples';
import { sentence, ticket } from './ticket';

test('a ticket has the verdict, the reason, the newest attacks and a link', () => {
  const attacks = [
    sampleAttack({ user_agent: 'a\u202eb' }),
    ...Array.from({ length: 9 }, () => sampleAttack()),
  ];
  const explanation = {
    address: '203.0.113.9',
    port: null,
    now: '2026-01-02T03:00:00.000000Z',
    sentence: 'It is blocked.',
    attacks,
  } as unknown as Explanation;
  expect(ticket(explanation, 'Blocked', 'https://host/ip/203.0.113.9').split('\n')).toEqual([
    '203.0.113.9: Blocked (2026-01-02 03:00:00 UTC)',
    'It is blocked.',
    '',
    'Latest attacks:',
    '2026-01-02 02:59:59 UTC  REGISTER  192.0.2.1  failed authentications  a\\u202eb',
    ...Array.from(
      { length: 4 },
      () => '2026-01-02 02:59:59 UTC  REGISTER  192.0.2.1  failed authentications  friendly-scanner',
    ),
    '',
    'https://host/ip/203.0.113.9',
  ]);
});

test('a long sentence is not cut', () => {
  const text = 'Port 5062 is blocked. '.repeat(30);
  expect(sentence(text)).toBe(text);
  expect(sentence(`${text}\u202e`)).toBe(`${text}\\u202e`);
});
