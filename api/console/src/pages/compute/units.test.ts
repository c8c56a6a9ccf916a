import { expect, test } from 'vitest';
import { readSize, readWhole, size, speed, took, writeSize } from './units';

test('sizes are read with their unit, and written so that they read the same', () => {
  expect(['512M', ' 1,5 gib', '2GB'].map(readSize)).toEqual([2 ** 29, 1.5 * 2 ** 30, 2 ** 31]);
  for (const text of ['', '512', '-1G', '1e3M', 'M', '5X']) expect(readSize(text), text).toBeNull();
  for (const bytes of [0, 2 ** 26, 1.5 * 2 ** 30, 2 ** 40, 20_000_001])
    expect(readSize(writeSize(bytes))).toBe(bytes);
});

test('a rate under 25 Mbps is never shown as 25', () => {
  expect([24.999, 0.0031, 941.7].map(speed)).toEqual(['24.9\u00a0Mbps', '3.1\u00a0kbps', '941\u00a0Mbps']);
});

test('sizes and times have a unit that fits', () => {
  expect([0, 1023, 2560, 2 ** 31].map(size)).toEqual([
    '0\u00a0B',
    '1,023\u00a0B',
    '2.5\u00a0KiB',
    '2\u00a0GiB',
  ]);
  expect([40, 421_300].map(took)).toEqual(['40 ms', '7 min 1 s']);
});

test('a whole number lies within its limits', () => {
  expect(['0', ' 600 ', '601', '', '1.5', '-1'].map((text) => readWhole(text, 0, 600))).toEqual([
    0,
    600,
    null,
    null,
    null,
    null,
  ]);
});
