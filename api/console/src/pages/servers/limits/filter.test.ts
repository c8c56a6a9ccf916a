import { expect, test } from 'vitest';
import type { Filtered } from '../../compute/dto';
import { modesFor, remedyFor, type Rights } from './filter';

const networks = [{ name: 'OWN', range: '10.2.0.0/24' }];
const provider: Rights = { isProvider: true, editsServers: true, editsNetworks: true, networks };
const MET: Pick<Filtered, 'kind' | 'value'>[] = [
  { kind: 'address', value: '10.2.0.9' },
  { kind: 'address', value: '10.1.0.9' },
  { kind: 'mac', value: '02:00:00:00:00:09' },
  { kind: 'dhcp_answer', value: null },
  { kind: 'console_port', value: '8443' },
  { kind: 'closed_network', value: '10.2.0.7' },
  { kind: 'peer_port', value: '7100' },
];
const remedies = (rights: Rights) =>
  MET.map((packets) => Object.values(remedyFor(packets, { network: 'LAN' }, rights) ?? {}).join(' '));

test('the provider can allow all packets but those for the hosts’ own port', () => {
  expect(remedies(provider)).toEqual([
    'allow 10.2.0.9',
    'allow 10.1.0.9',
    'allow 02:00:00:00:00:09',
    'filter_off',
    'reach_console LAN',
    'open OWN',
    '',
  ]);
});

test('a customer can allow only addresses of the partition’s own networks, and a viewer nothing', () => {
  expect(remedies({ ...provider, isProvider: false, editsNetworks: false }).filter(Boolean)).toEqual([
    'allow 10.2.0.9',
  ]);
  expect(remedies({ ...provider, editsServers: false, editsNetworks: false }).filter(Boolean)).toEqual([]);
});

test('a customer can only turn the filter on', () => {
  expect([modesFor('on', true), modesFor('on', false), modesFor('off', false)]).toEqual([
    ['on', 'observe', 'off'],
    ['on'],
    ['on', 'off'],
  ]);
});

test('only the provider opens a host, as far as its command does', () => {
  const remedy = "palisade network set SIX --reach '[fd00::1]:22'";
  const packets = { kind: 'host', value: '[fd00::1]:22', remedy } as const;
  expect(remedyFor(packets, { network: 'LAN' }, provider)).toEqual({
    kind: 'reach',
    network: 'SIX',
    target: '[fd00::1]:22',
  });
  expect(remedyFor(packets, { network: 'LAN' }, { ...provider, isProvider: false })).toBeNull();
});
