import { expect, test } from 'vitest';
import { changedTerms, hasRemarks, space, termsOf } from './sites';

test('only changed terms are sent, and an empty quota removes it', () => {
  const before = termsOf({ quota_bytes: 1001, keep_days: 7 });
  expect(changedTerms({ ...before, days: '30' }, before)).toEqual({ keep_days: 30 });
  expect(['', '2G'].map((quota) => changedTerms({ ...before, quota }, before))).toEqual([
    { quota_bytes: 0 },
    { quota_bytes: 2 * 1024 ** 3 },
  ]);
  expect(() => changedTerms({ ...before, days: '366' }, before)).toThrow(
    '“366” is not a number from 0 to 365.',
  );
});

test('the space of a source is shown beside its quota', () => {
  expect([space(1024, 2048), space(1024, null)]).toEqual([
    '1\u00a0KiB of 2\u00a0KiB',
    '1\u00a0KiB, no quota',
  ]);
});

test('a takeover that changes the allowlist is reported, even if no server differs', () => {
  const plain = { skipped: [], changes: [], allowed: 0, allowlist_problem: null };
  expect([plain, { ...plain, allowed: 1 }, { ...plain, allowlist_problem: 'full' }].map(hasRemarks)).toEqual([
    false,
    true,
    true,
  ]);
});
