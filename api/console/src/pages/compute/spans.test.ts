import { expect, test } from 'vitest';
import { readSpan, whenIdle, writeSpan } from './spans';

test('a time is read in the forms of the command line and of the console', () => {
  expect(['90s', ' 30 min ', '1h 10 min', '2D', '0'].map(readSpan)).toEqual([90, 1800, 4200, 172_800, 0]);
  expect(['', '30', '-5m', '1.5h', 'm', '5 months'].map(readSpan)).toEqual(Array(6).fill(null));
});

test('a written time is read as the same', () => {
  const all = [0, 59, 60, 4200, 7200, 86_400, 90_061];
  expect(all.map(writeSpan).map(readSpan)).toEqual(all);
});

test('a request says whether it waits, and refuses a deadline over a day', () => {
  expect(whenIdle(null)).toEqual({ when_idle: false });
  expect(whenIdle('5m')).toEqual({ when_idle: true, deadline_seconds: 300 });
  expect(() => whenIdle('25h')).toThrow('“25h” is not a time from 0 to 1d, such as 30m or 2h.');
});
