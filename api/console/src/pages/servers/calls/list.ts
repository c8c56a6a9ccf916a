/** The filters and rows of a list of calls. Pure. */

import type { Params } from '../../../lib/api';
import { between } from '../../../lib/range';
import { isNumber } from '../../../lib/search';
import type { CallList } from './dto';

/** The last digits of a number are the same in its national and its international form. */
const SIGNIFICANT_DIGITS = 8;

/** The filters of the address bar as the API takes them, without the range of time. */
export function filterOf(params: URLSearchParams): Params {
  const number = params.get('number')?.trim() ?? '';
  return {
    account: params.get('account')?.trim(),
    number: isNumber(number) ? number.replaceAll(/\(0\)|[^\d*#]/g, '').slice(-SIGNIFICANT_DIGITS) : number,
    failed: params.get('show') === 'failed' ? 'true' : null,
    bad: params.get('show') === 'bad' ? 'true' : null,
    // The router drops `page` when a filter changes.
    before: params.get('page'),
  };
}

/** The start of the chosen range. Today begins at midnight in the browser's zone. */
export function sinceOf(params: URLSearchParams, now: number): string | null {
  if (params.get('range') !== 'today') return between(params, now).since;
  return new Date(new Date(now).setHours(0, 0, 0, 0)).toISOString();
}

/**
 * Updates the rows that are shown. New calls stay out, since they would move the rows under the
 * pointer.
 */
export function steady(shown: CallList | null, latest: CallList): CallList {
  const byId = new Map(latest.items.map((call) => [call.id, call]));
  const oldest = latest.more ? (latest.items.at(-1)?.id ?? '') : '';
  // A missing call is either pushed to the next page, or gone: erased, or joined with another.
  const items = shown?.items.flatMap((call) => byId.get(call.id) ?? (call.id < oldest ? call : [])) ?? [];
  return shown === null || items.length === 0 ? latest : { ...latest, items, more: shown.more };
}
