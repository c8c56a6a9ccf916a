/**
 * Fills a page of audit records. The host does bounded work, so an answer may be short or empty.
 */

import type { components } from '$openapi';

export type Found = components['schemas']['AuditRecordList'];

export const ROWS = 50;
/** After this many requests the user decides whether to search further. */
export const MAX_REQUESTS = 40;

/** Yields all that is found so far after each answer. */
export async function* search(
  until: string | null,
  ask: (until: string | number | null, per: number) => Promise<Found>,
): AsyncGenerator<Found> {
  let found = await ask(until, ROWS);
  yield found;
  for (
    let requestCount = 1;
    requestCount < MAX_REQUESTS && found.next !== null && found.items.length < ROWS;
    requestCount += 1
  ) {
    const older = await ask(found.next, ROWS - found.items.length);
    found = { ...older, items: [...found.items, ...older.items] };
    yield found;
  }
}
