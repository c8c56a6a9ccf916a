import { expect, test } from 'vitest';
import { hours, place } from './strip';

const HOUR = 3_600_000;

test('a run stands at its time and ends at the edge', () => {
  expect(place(6 * HOUR, 3 * HOUR, 0)).toEqual({ left: 25, width: 12.5 });
  expect(place(18 * HOUR, 12 * HOUR, 0)).toEqual({ left: 75, width: 25 });
  expect(place(0, 0, HOUR).left).toBe(0);
});

test('labels are each fourth full hour, and none touches an edge', () => {
  const now = new Date(2026, 0, 5, 11, 50).getTime();
  expect(hours(now).map((at) => new Date(at).getHours())).toEqual([16, 20, 0, 4, 8]);
});
