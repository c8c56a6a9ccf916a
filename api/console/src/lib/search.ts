/** The customers, servers, users, phones and calls that a search finds. Pure. */

import { words } from '../words';
import { callsPage, scopeOf } from '../pages/servers/calls/links';
import type { Server } from '../pages/compute/dto';
import type { Endpoint, FailingAccount, Customer, Phone, PhoneList, User } from './dto';
import { safeText } from './text';

/**
 * Most telephone systems have an extension 100, so the calls of at most this many systems are
 * offered one by one.
 */
const MAX_SYSTEMS = 3;

export interface Target {
  name: string;
  about: string;
  href: string;
}

export const customerFound = ({
  name,
  display_name: shown,
}: Pick<Customer, 'name' | 'display_name'>): Target => ({
  name: safeText(shown ?? name),
  about: words.palette.customer(name),
  href: `/customers/${encodeURIComponent(name)}`,
});

/**
 * Shows the server with the address that is being typed, or else with its primary one. `wanted` is
 * in lower case.
 */
export function serverFound(
  { id, name, partition: customer, address, nics }: Server,
  wanted: string,
): Target {
  const typed = nics.flatMap((nic) => nic.addresses).find((entry) => entry.address.includes(wanted));
  return {
    name,
    about: [customer, typed?.address ?? address].filter(Boolean).join(' · '),
    href: `/servers/${id}`,
  };
}

export const userFound = ({ id, email, first_name: first, last_name: last }: User): Target => ({
  name: safeText(`${first} ${last}`.trim() || email),
  about: words.palette.user(safeText(email)),
  href: `/users/${id}`,
});

export const systemFound = ({ name, network }: Endpoint): Target => ({
  name: safeText(name),
  about: `${words.titles.endpoints} · ${network}`,
  href: `/settings/endpoints?q=${encodeURIComponent(network)}`,
});

/**
 * Returns one result for each matching account, and one for each telephone system with phones at a
 * matching address.
 */
export function phonesFound(phones: readonly Phone[], wanted: string): Target[] {
  const found = new Map<string, Target>();
  const counts = new Map<string, number>();
  for (const { account, address, server, system } of phones) {
    const where = server?.name ?? system;
    const page = server === null ? `/ip/${system}` : `/servers/${server.id}`;
    if (account.toLowerCase().includes(wanted)) {
      const href = `${page}?phone=${encodeURIComponent(account)}`;
      found.set(href, { name: safeText(account), about: words.palette.account(where, address), href });
    } else if (address.includes(wanted)) {
      const href = `${page}?phone=${encodeURIComponent(address)}`;
      const n = (counts.get(href) ?? 0) + 1;
      counts.set(href, n);
      found.set(href, { name: address, about: words.palette.phones(n, where), href });
    }
  }
  return [...found.values()];
}

/** Accounts that unknown sources have tried match only in full, since an attacker tries many. */
export function failingFound(failing: readonly FailingAccount[], wanted: string): Target[] {
  const found = new Map<string, Target>();
  for (const { account, address, server, system, stranger } of failing) {
    if (stranger ? account.toLowerCase() !== wanted : !`${account} ${address}`.toLowerCase().includes(wanted))
      continue;
    const href = `${server === null ? `/ip/${system}` : `/servers/${server.id}`}?phone=${encodeURIComponent(account)}`;
    found.set(href, { name: words.palette.failing(safeText(account)), about: server?.name ?? system, href });
  }
  return [...found.values()];
}

/** Whether it is a telephone number as people write it. */
export const isNumber = (text: string): boolean => /^[+(*#]*\d[\d\s()/*#-]+$/.test(text);

/**
 * Links to the calls of an account or a number. The search reads no calls itself, since reading is
 * audited.
 */
export function callsFound(
  { items, failing }: Pick<PhoneList, 'items' | 'failing'>,
  wanted: string,
): Target[] {
  const found = new Map<string, Target>();
  const add = (owner: string, about: string, href: string) =>
    found.set(href, { name: words.palette.calls(safeText(owner)), about, href });
  for (const item of [...failing, ...items])
    if (item.account.toLowerCase() === wanted && found.size < MAX_SYSTEMS)
      add(
        item.account,
        item.server?.name ?? item.system,
        callsPage(scopeOf(item), { account: item.account }),
      );
  if (isNumber(wanted)) add(wanted, words.palette.allSystems, callsPage({}, { number: wanted }));
  return [...found.values()];
}
