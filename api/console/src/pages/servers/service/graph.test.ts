import { expect, test } from 'vitest';
import { line, ticks, top } from './graph';

test('a line breaks at an unknown value and at a missing step', () => {
  const points = (
    [
      [0, 1],
      [1, 2],
      [2, null],
      [3, 0],
      [5, 4],
      [6, 4],
    ] as const
  ).map(([at, value]) => ({ at, value }));
  expect(line(points, 1, Number, Number)).toBe('M0.0 1.0h0L1.0 2.0M3.0 0.0h0M5.0 4.0h0L6.0 4.0');
});

test('an axis ends at a round number that no value exceeds', () => {
  expect([0, 1, 3, 42, 100, 101, 1000].map((max) => top(max, 10))).toEqual([2, 2, 4, 60, 100, 200, 1000]);
  expect(top(3 * 2 ** 20, 2)).toBe(4 * 2 ** 20);
});

test('the times of an axis are round by the reader’s clock', () => {
  const HOUR = 3_600_000;
  expect(ticks(0, 24 * HOUR, HOUR)).toEqual({
    times: [5, 11, 17, 23].map((hour) => hour * HOUR),
    areDays: false,
  });
  expect(ticks(HOUR, 90 * 24 * HOUR, 0)).toEqual({
    times: [28, 56, 84].map((day) => day * 24 * HOUR),
    areDays: true,
  });
});
