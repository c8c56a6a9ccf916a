import { expect, test } from 'vitest';
import type { Nic } from '../compute/dto';
import { linkOf } from '../compute/link';
import { addressesOf, nicWithOnly, networksOf, placement } from './nics';

const nics: Nic[] = [
  {
    name: 'eth0',
    mac: '02:00:00:00:00:01',
    bridge: 'br0',
    addresses: [
      { network: 'LAN', address: '10.1.0.5' },
      { network: 'LAN6', address: 'fd00::5' },
    ],
  },
  {
    name: 'eth1',
    mac: '02:00:00:00:00:02',
    bridge: 'br1',
    addresses: [{ network: 'WAN', address: '192.0.2.5' }],
  },
];

function placed(network: string, bridge: string | null, old: string | null = null): string {
  const { nic, removed } = placement(nics, network, bridge === null ? null : { bridge, apart: [] }, old);
  return `${nic?.name ?? 'new'}${removed === null ? '' : ` without ${removed.name}`}`;
}

test('addresses and networks are listed in the order of the cards', () => {
  expect(addressesOf({ nics })).toEqual(['10.1.0.5', 'fd00::5', '192.0.2.5']);
  expect(networksOf({ nics: [...nics, ...nics] })).toEqual(['LAN', 'LAN6', 'WAN']);
});

test('a card is removed only with its last address', () => {
  expect(['10.1.0.5', '192.0.2.5', null].map((address) => nicWithOnly(nics, address)?.name)).toEqual([
    undefined,
    'eth1',
    undefined,
  ]);
});

test('a new address goes onto the card on its bridge, or onto a new card', () => {
  expect([placed('WAN6', 'br1'), placed('LAN6', null), placed('DMZ', 'br2')]).toEqual([
    'eth1',
    'eth0',
    'new',
  ]);
});

test('a changed address keeps its card where it can', () => {
  expect([placed('WAN', 'br1', '192.0.2.5'), placed('DMZ', 'br2', '192.0.2.5')]).toEqual(['eth1', 'eth1']);
  expect([placed('LAN', 'br0', '192.0.2.5'), placed('DMZ', 'br2', 'fd00::5')]).toEqual([
    'eth0 without eth1',
    'new',
  ]);
});

test('a network in another VLAN of the same bridge needs a new card', () => {
  const networks = [
    { name: 'WAN', bridge: 'br1', vlan: null },
    { name: 'WAN6', bridge: 'br1', vlan: null },
    { name: 'VOICE', bridge: 'br1', vlan: 20 },
  ];
  expect(
    ['WAN6', 'VOICE'].map((network) => placement(nics, network, linkOf(network, networks), null).nic?.name),
  ).toEqual(['eth1', undefined]);
  expect(linkOf('unlisted', networks)).toBeNull();
});
