import { expect, test } from 'vitest';
import type { Network } from '../../compute/dto';
import { hostsWith, troublesOf } from './paths';

type Path = Network['paths'][number];

const host = (id: string) => ({ id, name: `host${id}` });
const path = (id: string, change: Partial<Path> = {}): Path => ({
  host: host(id),
  reached: true,
  cause: null,
  detail: null,
  unheard: [],
  ...change,
});
const lan = (...paths: Path[]) => ({ name: 'LAN', bridge: 'br0', paths });

test('a host that phones do not reach is named once, with the cause', () => {
  const network = lan(path('1', { unheard: [host('2')] }), path('2', { reached: false, cause: 'ufw' }));
  const [only, ...more] = troublesOf(network);
  expect([only?.headline, more]).toEqual(['Phones do not reach LAN on host2.', []]);
  expect(only?.advice).toContain('ufw route allow in on br0');
});

test('hosts that do not hear each other are a warning, and an untested one is only unknown', () => {
  const network = lan(path('1', { unheard: [host('2')] }), path('2'), path('3', { reached: null }));
  expect(troublesOf(network).map(({ headline }) => headline)).toEqual([
    'host1 receives no broadcasts from host2 on LAN.',
  ]);
  expect([hostsWith(network, true), hostsWith(network, null)]).toEqual(['host1, host2', 'host3']);
});
