import { expect, test } from 'vitest';
import { inOrder, incremented } from './dashboard-counts';

const row = (key: string, n: number) => ({ key, n, name: null, customer: null });
const short = (rows: { key: string; n: number }[]) => rows.map(({ key, n }) => `${key} ${n}`);

test('live attacks count up, and the most attacked comes first', () => {
  expect(short(incremented([row('a', 3), row('b', 2)], ['b', 'b'], true))).toEqual(['b 4', 'a 3']);
});

test('a new row is added only if no later page can have it', () => {
  expect(short(incremented([row('a', 3)], ['z'], true))).toEqual(['a 3', 'z 1']);
  expect(short(incremented([row('a', 3)], ['z'], false))).toEqual(['a 3']);
});

test('rows keep their order until it is made again', () => {
  expect(short(inOrder([row('b', 4), row('a', 3)], ['a', 'gone', 'b']))).toEqual(['a 3', 'b 4']);
});
