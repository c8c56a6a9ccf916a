import { expect, test } from 'vitest';
import { attacksLink, fill, stepOf } from './dashboard-range';

const NOW = Date.parse('2026-01-02T03:00:00Z');

test('links to the attack log keep the range of the dashboard', () => {
  expect(attacksLink(new URLSearchParams())).toBe('/attacks?range=24h');
  expect(attacksLink(new URLSearchParams('range=7d'), { q: 'to:192.0.2.1' })).toBe(
    '/attacks?q=to%3A192.0.2.1&range=7d',
  );
  expect(attacksLink(new URLSearchParams('since=2026-01-01T00:00:00Z'))).toBe(
    '/attacks?since=2026-01-01T00%3A00%3A00Z',
  );
});

test('a range of its own has about sixty bars of whole minutes', () => {
  const bounds = { since: '2026-01-02T00:30:00Z', until: null };
  expect(stepOf(new URLSearchParams('since=2026-01-02T00:30:00Z'), bounds, NOW)).toBe(180);
  expect(stepOf(new URLSearchParams('range=7d'), { since: null, until: null }, NOW)).toBe(3 * 3600);
});

test('times without attacks have a bar as well', () => {
  const hour = 3_600_000;
  const { since, bars } = fill(
    [{ since: '2026-01-02T01:00:00Z', attacks: 4 }],
    NOW - 3.5 * hour,
    NOW + 1,
    hour,
  );
  expect(new Date(since).toISOString()).toBe('2026-01-01T23:00:00.000Z');
  expect(bars).toEqual([0, 0, 4, 0, 0]);
});
