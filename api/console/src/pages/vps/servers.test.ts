import { expect, test } from 'vitest';
import type { Vps } from '../compute/dto';
import { addressesInRow, matches, steadyOrder } from './servers';

const card = (mac: string, network: string, ...addresses: string[]) => ({
  mac,
  addresses: addresses.map((address) => ({ network, address })),
});
const vps = {
  name: 'pbx1',
  host: { name: 'host2' },
  nics: [card('02:aa', 'LAN', '10.1.0.5', '10.1.0.6'), card('02:bb', 'WAN', 'fd00::a', 'fd00::b', 'fd00::c')],
} as Vps;

test('rows keep their places when the host sorts them differently', () => {
  const order = steadyOrder();
  const shown = (ids: string) =>
    order([...ids].map((id) => ({ id })))
      .map(({ id }) => id)
      .join('');
  expect(['bcd', 'cdb', 'acdb', 'adb'].map(shown)).toEqual(['bcd', 'bcd', 'bcda', 'bda']);
});

test('a search needs all its words', () => {
  expect(
    ['', 'PBX host2', '10.1. running', 'pbx host1', 'null'].map((search) => matches(vps, 'running', search)),
  ).toEqual([true, true, true, false, false]);
});

test('a search finds each address, MAC address and network', () => {
  expect(
    ['10.1.0.6', 'FD00::C', '02:bb', 'wan', 'fd00::d'].map((search) => matches(vps, 'running', search)),
  ).toEqual([true, true, true, true, false]);
});

test('a row shows one address, and any other that was searched for', () => {
  expect(addressesInRow(vps, ' ')).toEqual({ shown: ['10.1.0.5'], more: 4 });
  expect(addressesInRow(vps, 'pbx FD00::C')).toEqual({ shown: ['10.1.0.5', 'fd00::c'], more: 3 });
});
