import { expect, test } from 'vitest';
import { countryName, countryTotals, shades } from './dashboard-countries';

const row = (key: string, n: number) => ({ key, n, name: null, customer: null });

test('invented, withdrawn and missing codes count as unknown places', () => {
  expect(countryTotals([row('AA', 5), row('PL', 3), row('', 2), row('BU', 1)])).toEqual({
    known: [{ code: 'PL', name: 'Poland', n: 3 }],
    unknown: 8,
  });
  expect(countryName('XK')).toBe('Kosovo');
});

test('the colours of the map span its numbers, however small or large', () => {
  const ranges = (...numbers: number[]) =>
    shades(numbers).map(({ min, max, heat }) => `${min}-${max}: ${heat}`);
  expect(ranges(1, 3, 9)).toEqual(['1-1: 1', '2-2: 2', '3-3: 3', '4-5: 4', '6-9: 5']);
  expect(ranges(1, 40, 99_999)).toEqual([
    '1-9: 1',
    '10-99: 2',
    '100-999: 3',
    '1000-9999: 4',
    '10000-99999: 5',
  ]);
  expect(ranges(1, 2)).toEqual(['1-1: 1', '2-2: 5']);
  expect(ranges(7, 7)).toEqual(['7-7: 3']);
  expect(ranges()).toEqual([]);
});
