import { expect, test } from 'vitest';
import { flawOf, newMac, readMac } from './mac';

test('every usual spelling is read', () => {
  for (const text of ['02:AB:5e:10:00:01', '02-ab-5E-10-00-01', '02ab.5e10.0001', ' 02AB5E100001 '])
    expect(readMac(text)).toBe('02:ab:5e:10:00:01');
  for (const text of ['', '02:ab:5e:10:00', '02:ab-5e:10:00:01', '02:ab:5e:10:00:0g'])
    expect(flawOf(text), text).toBe('form');
});

test('only the address of a single card has no flaw', () => {
  const macs = [
    '00:00:00:00:00:00',
    'ff:ff:ff:ff:ff:ff',
    '33:33:00:00:00:01',
    '00:00:5e:00:01:07',
    newMac(new Uint8Array([255, 0, 1, 2, 3])),
  ];
  expect(macs.map(flawOf)).toEqual(['zero', 'multicast', 'multicast', 'router', null]);
});
