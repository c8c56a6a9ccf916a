/** What a move does to a server's data. Pure. */

import type { Server } from '../compute/dto';

/** `to` is the host's name. An empty `pool` means one like the server's present pool. */
export function kindOfMove(
  server: Pick<Server, 'host' | 'pool' | 'shared_with'>,
  to: string,
  pool: string,
): 'pool' | 'shared' | 'copied' {
  if (to === server.host.name) return 'pool';
  return server.shared_with && [server.pool, ''].includes(pool) ? 'shared' : 'copied';
}
