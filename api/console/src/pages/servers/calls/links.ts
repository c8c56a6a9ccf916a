/** Where the calls of a telephone system are shown. Pure. */

import { query, type Params } from '../../../lib/api';
import type { Phone } from '../../../lib/dto';

/**
 * Names a server by its id, or another system by its address or network. With neither, it covers
 * all that the user may see, or all of one customer.
 */
export type Scope = { vps?: string; system?: string; partition?: string };

export const scopeOf = ({ server, system }: Pick<Phone, 'server' | 'system'>): Scope =>
  server === null ? { system } : { vps: server.id };

export function callsPage({ vps: serverId, system }: Scope, view: Params = {}): string {
  return serverId === undefined
    ? `/calls${query({ system, ...view })}`
    : `/servers/${serverId}${query({ part: 'calls', ...view })}`;
}
