/** Which documents of the API and which pages have a past. Pure. */

/** Every user who may read these documents of the protection may also read their past. */
const PROTECTION =
  /^\/(?:summary|blocks|lists|attacks|stats|endpoints|partners|ip|feeds|hosts$|join-tokens|license|settings|geo|log)\b/;
/** Documents whose past the host shows only to users who reach all customers. */
const OF_CUSTOMERS =
  /^\/(?:(?:users|roles|partitions|vps|vps-tasks|sites)(?:\/[^/]+)?|(?:me\/|users\/[^/]+\/)?tokens|vps\/[^/]+\/points|vps-names|outages|deleted-vps|removed-partitions|schedules.*|alerts|datasets|backups|networks|tunnels|images|storage|capacity)$/;

/** Whether the host accepts `at` for this path, which may have a query. */
export function hasPast(url: string, reachesAll: boolean): boolean {
  const path = url.replace(/\?.*/, '');
  return PROTECTION.test(path) || (reachesAll && OF_CUSTOMERS.test(path));
}

const PROTECTION_PAGES =
  /^\/(?:$|dashboard|attacks|blocks|deny|allow|partners|ip|hosts|events|audit|settings\/(?:firewall|endpoints|feeds|license))/;
const PAGES_OF_CUSTOMERS =
  /^\/(?:servers|alerts|tasks|backups|storage|networks|images|sites|replication|customers|users|roles|account\/tokens)/;

/** Whether the page at this path can show the past. */
export function pageHasPast(path: string, reachesAll: boolean): boolean {
  return PROTECTION_PAGES.test(path) || (reachesAll && PAGES_OF_CUSTOMERS.test(path));
}
