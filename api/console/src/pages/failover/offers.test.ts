import { expect, test } from 'vitest';
import type { HostServers } from '../compute/dto';
import { offers } from './offers';

const lease = { seconds: 15, unplugs: true, state: 'running', long_lease_until: null } as const;
const offered = (change: Partial<HostServers>, isDown = false) =>
  offers(
    { lease, draining: false, drain: [], here: 2, moved_away: 0, ...change } as HostServers,
    isDown,
  ).join(' ');

test('the servers of a host can be taken over only while it is down or stopped', () => {
  expect([
    offered({}),
    offered({}, true),
    offered({ lease: { ...lease, state: 'stopped' } }),
    offered({ here: 0 }, true),
  ]).toEqual(['drain', 'takeOverAll', 'takeOverAll', '']);
});

test('servers fail back only to a host that is up and takes them', () => {
  expect([
    offered({ moved_away: 1 }),
    offered({ moved_away: 1, here: 0 }, true),
    offered({ moved_away: 1, here: 0, draining: true }),
  ]).toEqual(['failBackAll drain', '', 'undrain']);
});

test('a drain that has left servers behind can be repeated, and a host that only protects has none', () => {
  expect([offered({ draining: true }), offered({ here: 0, lease: { ...lease, seconds: 0 } })]).toEqual([
    'drainAgain undrain',
    '',
  ]);
});
