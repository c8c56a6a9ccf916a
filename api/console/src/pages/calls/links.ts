/** Where the calls of a telephone system are shown. Pure. */

import { query, type Params } from '../../lib/api';
import type { Phone } from '../../lib/dto';

/** A server's id, or the address or network of another system. With neither: all that the user may see, or a customer's. */
export type Scope = { vps?: string; system?: string; partition?: string };

export const scopeOf = ({ server, system }: Pick<Phone, 'server' | 'system'>): Scope =>
  server === null ? { system } : { vps: server.id };

export function callsPage({ vps: serverId, system }: Scope, view: Params = {}): string {
  return serverId === undefined
    ? `/calls${query({ system, ...view })}`
    : `/servers/${serverId}${query({ part: 'calls', ...view })}`;
}
