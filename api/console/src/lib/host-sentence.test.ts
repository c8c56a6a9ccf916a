import { expect, test } from 'vitest';
import { shortTime } from './format';
import { forPage } from './host-sentence';

const NOW = Date.parse('2026-01-02T03:00:00Z');

test('times are those of the reader, as everywhere on the page', () => {
  expect(forPage('It is blocked until 2026-01-02 03:04:05 UTC.', NOW)).toBe(
    `It is blocked until ${shortTime('2026-01-02T03:04:05Z', NOW)}.`,
  );
});

test('what a user or an attacker wrote stays as it is', () => {
  const sentence = '"ada" blocked it ("at 2026-01-02 03:04:05 UTC").';
  expect(forPage(sentence, NOW)).toBe(sentence);
});
