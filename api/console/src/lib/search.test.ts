import { expect, test } from 'vitest';
import type { FailingAccount, Phone } from './dto';
import { samplePhone as phone, sampleServer as server } from './samples';
import { callsFound, customerFound, failingFound, phonesFound, serverFound } from './search';

test('a customer is shown by his display name, and a server with its customer', () => {
  expect(customerFound({ name: 'city-bank', display_name: 'City Bank' })).toEqual({
    name: 'City Bank',
    about: 'Customer city-bank',
    href: '/customers/city-bank',
  });
  expect(serverFound(server(), 'acm')).toMatchObject({
    about: expect.stringMatching(/^acme/),
    href: '/servers/v1',
  });
});

test('an account leads to its phone, and an address to the system that its phones use', () => {
  const phones = [phone({ account: 'a&b' }), phone(), phone({ server: null, system: '192.0.2.9' })];
  expect(phonesFound(phones, 'a&').map(({ href }) => href)).toEqual(['/servers/v1?phone=a%26b']);
  expect(phonesFound(phones, '203.0.113.7').map(({ about }) => about)).toEqual([
    '2 phones of pbx1',
    '1 phone of 192.0.2.9',
  ]);
});

test('an account that fails is found, but a stranger’s only by its whole name', () => {
  const failing = [false, true].map(
    (stranger, index) => ({ ...phone({ account: `10${index}` }), stranger }) as Phone & FailingAccount,
  );
  expect(['10', '101'].map((wanted) => failingFound(failing, wanted).map(({ name }) => name))).toEqual([
    ['100 cannot register'],
    ['101 cannot register'],
  ]);
});

test('an extension and a number lead to their calls, but an address does not', () => {
  const found = (wanted: string) =>
    callsFound({ items: [phone({ account: '104' })], failing: [] }, wanted).map(({ href }) => href);
  expect(['104', '+49 30', '192.0.2.1'].map(found)).toEqual([
    ['/servers/v1?part=calls&account=104', '/calls?number=104'],
    ['/calls?number=%2B49+30'],
    [],
  ]);
});
