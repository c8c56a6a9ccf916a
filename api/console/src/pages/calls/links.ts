/** Where the calls of a telephone system are shown. Pure. */

import { query, type Params } from '../../lib/api';
import type { Phone } from '../../lib/dto';

/** A server's id, or the address or network of another system. With neither: all that the user may see, or a customer's. */
export type Scope = { vps?: string; system?: string; partition?: string };

export const scopeOf = ({ server, system }: Pick<Phone, 'server' | 'system'>): Scope =>
  server === null ? { system } : { vps: server.id };

export function callsPage({ vps: server, system }: Scope, view: Params = {}): string {
  return server === undefined
    ? `/calls${query({ system, ...view })}`
    : `/servers/${server}${query({ part: 'calls', ...view })}`;
}
