import { expect, test } from 'vitest';
import { formatSize, readLines, sizeOf } from './lines';

test('lines keep their place and their own note', () => {
  expect(readLines('203.0.113.9\r\n\n# why\n 198.51.100.0/24 # noisy # very\n::1#')).toEqual([
    { place: 1, network: '203.0.113.9', note: null },
    { place: 4, network: '198.51.100.0/24', note: 'noisy # very' },
    { place: 5, network: '::1', note: '' },
  ]);
});

test('a network is as large as its prefix leaves it', () => {
  expect(sizeOf('203.0.113.9')).toBe(1);
  expect(sizeOf('198.51.100.0/24')).toBe(256);
  expect(sizeOf('2001:db8::/48')).toBe(2 ** 80);
});

test('large numbers are powers of two', () => {
  expect(formatSize(1)).toBe('1');
  expect(formatSize(2 ** 80)).toBe('2⁸⁰');
});
