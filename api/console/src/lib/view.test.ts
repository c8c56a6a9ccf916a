import { expect, test } from 'vitest';
import { isFiltered, pageCount, readView } from './view';

const USUAL = { q: '', type: '', sanction: '', country: '', page: 1, per: 15 };
const read = (search: string) => readView(new URLSearchParams(search));

test('the address bar holds the whole view', () => {
  const search = '?q=203.0.113.9+%26&type=OPTIONS&sanction=permanent&country=PL&page=3&per=50';
  expect(read(search)).toEqual({
    q: '203.0.113.9 &',
    type: 'OPTIONS',
    sanction: 'permanent',
    country: 'PL',
    page: 3,
    per: 50,
  });
});

test('nonsense in the address bar becomes the default', () => {
  expect(read('?type=NOPE&sanction=x&country=pl&page=-1&per=7')).toEqual(USUAL);
  expect(read('?page=1.5&per=x')).toEqual(USUAL);
});

test('page and per-page are no filter', () => {
  expect(isFiltered({ ...USUAL, page: 2, per: 50 })).toBe(false);
  expect(isFiltered({ ...USUAL, country: 'PL' })).toBe(true);
});

test('an empty list has one page', () => {
  expect(pageCount(0, 15)).toBe(1);
  expect(pageCount(15, 15)).toBe(1);
  expect(pageCount(16, 15)).toBe(2);
});
