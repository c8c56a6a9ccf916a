/** The customers, servers and phones that a search finds. Pure. */

import { words } from '../words';
import type { Vps } from '../pages/compute/dto';
import type { Phone } from './dto';
import { visible } from './text';

export interface Target {
  name: string;
  about: string;
  href: string;
}

/** `wanted` is in lower case. */
export function customersFound(servers: readonly Vps[], wanted: string): Target[] {
  const counts = new Map<string, number>();
  for (const { partition } of servers)
    if (partition.toLowerCase().includes(wanted)) counts.set(partition, (counts.get(partition) ?? 0) + 1);
  return [...counts].map(([name, n]) => ({
    name,
    about: words.palette.customer(n),
    href: `/vps?customer=${encodeURIComponent(name)}`,
  }));
}

/** Each with the address that is being typed, or else with its primary one. */
export function serversFound(servers: readonly Vps[], wanted: string): Target[] {
  return servers.flatMap(({ id, name, partition, address, nics }) => {
    const typed = nics.flatMap((card) => card.addresses).find((own) => own.address.includes(wanted));
    if (typed === undefined && !`${name} ${partition}`.toLowerCase().includes(wanted)) return [];
    return [
      { name, about: [partition, typed?.address ?? address].filter(Boolean).join(' · '), href: `/vps/${id}` },
    ];
  });
}

/** One for each account; of the phones at a wanted address, one for each telephone system. */
export function phonesFound(phones: readonly Phone[], wanted: string): Target[] {
  const found = new Map<string, Target>();
  const counts = new Map<string, number>();
  for (const { account, address, server, system } of phones) {
    const where = server?.name ?? system;
    const page = server === null ? `/ip/${system}` : `/vps/${server.id}`;
    if (account.toLowerCase().includes(wanted)) {
      const href = `${page}?phone=${encodeURIComponent(account)}`;
      found.set(href, { name: visible(account), about: words.palette.account(where, address), href });
    } else if (address.includes(wanted)) {
      const href = `${page}?phone=${encodeURIComponent(address)}`;
      const n = (counts.get(href) ?? 0) + 1;
      counts.set(href, n);
      found.set(href, { name: address, about: words.palette.phones(n, where), href });
    }
  }
  return [...found.values()];
}
