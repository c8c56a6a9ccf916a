/** A list of phones that is kept up to date. */

import * as api from '../../../lib/api';
import type { Phone, PhoneList } from '../../../lib/dto';
import { Polled } from '../../../state/polled.svelte';

const PER = 200;
/** The API gives at most 2,000 phones of a host. */
const MAX_PAGES = 10;

export const keyOf = ({ system, account, address, port }: Phone): string =>
  `${system} ${address} ${port} ${account}`;

export function polledPhones(path: () => string | null, params: api.Params = {}): Polled<PhoneList> {
  return new Polled<PhoneList>(path, { fetch: (path, signal) => getPhones(path, params, signal) });
}

/** A phone that moves to the next page meanwhile counts once. */
async function getPhones(path: string, params: api.Params, signal: AbortSignal): Promise<PhoneList> {
  const phones = new Map<string, Phone>();
  const failing: PhoneList['failing'] = [];
  for (let page = 1; ; page += 1) {
    const list = await api.get<PhoneList>(path, { ...params, page, per: PER }, signal);
    const { items, total, complete } = list;
    failing.push(...list.failing);
    for (const phone of items) phones.set(keyOf(phone), phone);
    const isLast = page * PER >= total;
    if (isLast || page === MAX_PAGES)
      return { items: [...phones.values()], total, complete: complete && isLast, failing };
  }
}
