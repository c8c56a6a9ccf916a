/** What a move does to a server's data. Pure. */

import type { Vps } from '../compute/dto';

/** `to`: the host's name. `pool`: empty for one like its present pool. */
export function kindOfMove(
  vps: Pick<Vps, 'host' | 'pool' | 'shared_with'>,
  to: string,
  pool: string,
): 'pool' | 'shared' | 'copied' {
  if (to === vps.host.name) return 'pool';
  return vps.shared_with && [vps.pool, ''].includes(pool) ? 'shared' : 'copied';
}
