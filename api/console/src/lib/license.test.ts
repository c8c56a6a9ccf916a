import { expect, test } from 'vitest';
import { licenseWarnings, type Licensing } from './license';

function licensing(state: NonNullable<Licensing['license']>['state'], hosts = 4): Licensing {
  const times = {
    issued_at: '2025-01-01T00:00:00Z',
    applied_at: '2025-01-01T00:00:00Z',
    expires_at: '2026-10-11T23:59:59Z',
    grace_until: '2026-10-25T23:59:59Z',
  };
  return {
    hosts,
    license: {
      key: 'D14D7D0E',
      customer: 'Example',
      authority: '00',
      host_limit: 4,
      state,
      by: 'ana',
      ...times,
    },
  };
}

const warningsOf = (given: Licensing | null) =>
  licenseWarnings(given).map(({ headline, why }) => `${headline} ${why}`);

test('no licence and a valid one need no attention', () => {
  expect([null, { hosts: 31, license: null }, licensing('valid')].flatMap(warningsOf)).toEqual([]);
});

test('a warning says when hosts can no longer join, and that protection goes on', () => {
  expect(warningsOf(licensing('expiring'))).toEqual([
    expect.stringMatching(/^The licence expires on .*11.* join until .*25.* Protection goes on\.$/),
  ]);
  expect(warningsOf(licensing('grace'))).toEqual([
    expect.stringMatching(/^The licence expired on .*11.* join until .*25/),
  ]);
  expect(warningsOf(licensing('expired'))).toEqual([
    expect.stringMatching(/^The licence expired on .* No host can join\./),
  ]);
  expect(warningsOf(licensing('valid', 5))).toEqual([
    'The cluster has 5 hosts, and its licence allows 4. No host can join. Protection goes on.',
  ]);
});
