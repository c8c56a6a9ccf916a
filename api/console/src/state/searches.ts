/**
 * The palette's searches at the host. They run in parallel, so that a slow one holds up no other.
 */

import * as api from '../lib/api';
import type { Page, PhoneList } from '../lib/dto';
import {
  callsFound,
  customerFound,
  failingFound,
  phonesFound,
  serverFound,
  systemFound,
  userFound,
  type Target,
} from '../lib/search';
import type { Server } from '../pages/compute/dto';
import { isProvider, may } from './session.svelte';

/** The limit applies to each kind of result. */
const MAX_RESULTS = 5;
/** The phones of one address are counted, so more of them are read. */
const MAX_PHONES = 200;

/** Returns the searches in the order in which their results are shown. */
export function searches(q: string, signal: AbortSignal): Promise<Target[]>[] {
  const wanted = q.toLowerCase();

  async function list<Item>(
    isAllowed: boolean,
    path: string,
    found: (item: Item) => Target,
    more: api.Params = {},
  ) {
    return isAllowed
      ? (await api.get<Page<Item>>(path, { q, per: MAX_RESULTS, ...more }, signal)).items.map(found)
      : [];
  }

  async function accounts(): Promise<Target[]> {
    // In "Park 103", the words before the account name its server or its customer. A number may
    // have spaces.
    const parts = /\p{L}/u.test(wanted) ? wanted.split(/\s+/) : [wanted];
    const account = parts.pop() ?? '';
    const ownerWords = parts;
    const all =
      may('vps.read') && account.length > 1
        ? await api.get<PhoneList>('/phones', { q: account, per: MAX_PHONES }, signal)
        : { items: [], failing: [] };
    const isMeant = ({
      server,
      partition: customer = '',
    }: {
      server: { name: string } | null;
      partition?: string;
    }) => ownerWords.every((word) => `${server?.name ?? ''} ${customer}`.toLowerCase().includes(word));
    const phones = { items: all.items.filter(isMeant), failing: all.failing.filter(isMeant) };
    return [
      ...[...failingFound(phones.failing, account), ...phonesFound(phones.items, account)].slice(
        0,
        MAX_RESULTS,
      ),
      ...(may('calls.read') ? callsFound(phones, account) : []),
    ];
  }

  return [
    list(isProvider() && may('vps.read'), '/partitions', customerFound),
    list<Server>(may('vps.read'), '/vps', (server) => serverFound(server, wanted)),
    accounts(),
    list(may('user.read'), '/users', userFound),
    list(may('sip.read'), '/endpoints', systemFound, { external: 'true' }),
  ];
}
