import { expect, test } from 'vitest';
import { counted, gapOf, statusOf, type Health } from './health';

const health = (change: Partial<Health> = {}) =>
  ({ state: 'ok', servers: 2, phones: 6, calls: 0, unknown: 0, safe: true, ...change }) as Health;

test('a line says the worst, and is green only with phones', () => {
  expect(statusOf('active', health())).toEqual({ state: 'answering', text: 'Phones work' });
  expect(statusOf('active', health({ phones: 0 })).state).toBe('running');
  expect(statusOf('active', health({ bad_calls: 2 }))).toMatchObject({ tone: 'warn', text: '2 bad calls' });
  expect(statusOf('active', health({ bad_calls: 2, down: 1 }))).toMatchObject({
    tone: 'bad',
    text: '1 server down',
  });
  expect(statusOf('suspended', health()).text).toBe('Suspended');
});

test('a sum that lacks a server is never shown as exact', () => {
  const partly = health({ unknown: 1 });
  expect([counted(health(), 'calls'), counted(partly, 'phones'), counted(partly, 'calls')]).toEqual([
    '0',
    'at least 6',
    'unknown',
  ]);
});

test('a gap leads to the servers that have it', () => {
  expect(gapOf('acme', health())).toBeNull();
  expect(gapOf('acme', health({ safe: false, no_copy: 1, no_backup: 2 }))).toEqual({
    text: '1 without a replica',
    href: '/servers?customer=acme&only=no_copy',
  });
});
