import { expect, test } from 'vitest';
import type { Server } from '../compute/dto';
import { addressesInRow, filterOf } from './servers';

const nic = (mac: string, network: string, ...addresses: string[]) => ({
  mac,
  addresses: addresses.map((address) => ({ network, address })),
});
const server = {
  name: 'pbx1',
  host: { name: 'host2' },
  nics: [nic('02:aa', 'LAN', '10.1.0.5', '10.1.0.6'), nic('02:bb', 'WAN', 'fd00::a', 'fd00::b', 'fd00::c')],
} as Server;

test('the page of a customer lists that customer, whatever the address bar says', () => {
  const params = new URLSearchParams('customer=bank&only=no_copy&q=+pbx+&page=2');
  expect(filterOf(params)).toEqual({ partition: 'bank', only: 'no_copy', q: 'pbx', host: null, alert: null });
  expect(filterOf(params, 'acme')).toEqual({ partition: 'acme' });
});

test('a row shows one address, and any other that was searched for', () => {
  expect(addressesInRow(server, ' ')).toEqual({ shown: ['10.1.0.5'], more: 4 });
  expect(addressesInRow(server, 'pbx FD00::C')).toEqual({ shown: ['10.1.0.5', 'fd00::c'], more: 3 });
});
