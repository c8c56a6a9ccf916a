import { expect, test } from 'vitest';
import { isInRange } from './range';

test('an address lies in a range up to its edges', () => {
  expect(
    ['10.1.0.15', '10.1.0.16', '10.1.0.31', '10.1.0.32'].map((address) => isInRange(address, '10.1.0.16/28')),
  ).toEqual([false, true, true, false]);
  expect(
    ['fd00:1::', 'fd00:1:0:0:ffff:0:0:1', 'fd00:1::1.2.3.4', 'fd00:1:0:1::', 'fd00::1'].map((address) =>
      isInRange(address, 'fd00:1::/64'),
    ),
  ).toEqual([true, true, true, false, false]);
});

test('an address of the other family, a MAC address and a port lie in no range', () => {
  expect([
    isInRange('a01::', '10.1.0.0/16'),
    isInRange('fd:00:00:00:00:01', '::/0'),
    isInRange('8443', '0.0.0.0/0'),
  ]).toEqual([false, false, false]);
});
