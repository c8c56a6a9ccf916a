import { expect, test } from 'vitest';
import type { AuditRecord } from '../../lib/dto';
import { MAX_REQUESTS, ROWS, search, type Found } from './search';

/** Each answer gives a number of records and `next`. The last answer repeats. */
async function check(...answers: [number, number | null][]) {
  const requests: unknown[] = [];
  const ask = async (...request: unknown[]): Promise<Found> => {
    const [length, next] = answers[Math.min(requests.length, answers.length - 1)] ?? [0, null];
    requests.push(request);
    return {
      items: Array.from({ length }, (_, seq) => ({ seq }) as AuditRecord),
      next,
      sealed_upto: 0,
      as_of: 0,
      now: '',
    };
  };
  let last: Found | undefined;
  for await (const found of search(null, ask)) last = found;
  return { asked: requests, rows: last?.items.length, next: last?.next };
}

test('an empty answer with next is not the end', async () => {
  expect(await check([2, 90], [0, 40], [1, null])).toEqual({
    asked: [
      [null, ROWS],
      [90, ROWS - 2],
      [40, ROWS - 2],
    ],
    rows: 3,
    next: null,
  });
});

test('a full page ends the search', async () => {
  expect(await check([ROWS, 7])).toEqual({ asked: [[null, ROWS]], rows: ROWS, next: 7 });
});

test('a search that finds nothing stops, and can go on', async () => {
  expect(await check([0, 7])).toMatchObject({ asked: { length: MAX_REQUESTS }, rows: 0, next: 7 });
});
