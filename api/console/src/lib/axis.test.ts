import { expect, test } from 'vitest';
import { axisTop } from './axis';

test('an axis ends at a round number that holds the highest bar', () => {
  expect([0, 1, 2, 3, 7, 11, 20, 21, 599, 1001].map(axisTop)).toEqual([
    2, 2, 2, 4, 10, 20, 20, 40, 600, 2000,
  ]);
});
