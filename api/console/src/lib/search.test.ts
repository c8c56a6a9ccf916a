import { expect, test } from 'vitest';
import { samplePhone as phone, sampleServer as server } from './samples';
import { customersFound, phonesFound, serversFound } from './search';

test('a customer is found once, and so is each of the servers', () => {
  const servers = [server(), server({ id: 'v2' }), server({ id: 'v3', partition: 'bank' })];
  expect(customersFound(servers, 'acm')).toEqual([
    { name: 'acme', about: 'Customer with 2 servers', href: '/vps?customer=acme' },
  ]);
  expect(serversFound(servers, 'acm').map(({ href }) => href)).toEqual(['/vps/v1', '/vps/v2']);
});

test('an account leads to its phone, and an address to the system that its phones use', () => {
  const phones = [phone({ account: 'a&b' }), phone(), phone({ server: null, system: '192.0.2.9' })];
  expect(phonesFound(phones, 'a&').map(({ href }) => href)).toEqual(['/vps/v1?phone=a%26b']);
  expect(phonesFound(phones, '203.0.113.7').map(({ about }) => about)).toEqual([
    '2 phones of pbx1',
    '1 phone of 192.0.2.9',
  ]);
});
