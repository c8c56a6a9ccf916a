import { expect, test } from 'vitest';
import { between } from './range';

const NOW = Date.parse('2026-12-22T12:00:00Z');

test('a range ends now', () => {
  expect(between(new URLSearchParams('range=24h'), NOW)).toEqual({
    since: '2026-12-21T12:00:00.000Z',
    until: null,
  });
  expect(between(new URLSearchParams(), NOW, '1h')).toEqual({
    since: '2026-12-22T11:00:00.000Z',
    until: null,
  });
});

test('bounds of its own rule over a range, and a wrong range shows everything', () => {
  const since = '2026-12-01T00:00:00Z';
  expect(between(new URLSearchParams({ since, range: '1h' }), NOW)).toEqual({ since, until: null });
  expect(between(new URLSearchParams('range=yesterday'), NOW)).toEqual({ since: null, until: null });
});
