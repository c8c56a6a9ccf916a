/** What the list of servers says of a server's address filter. Pure. */

import { words } from '../../words';
import type { Server } from './dto';

/** A server without a NIC sends nothing, so its filter does not matter. */
const isOnlyObserved = ({ address_filter: filter, nics }: Server): boolean =>
  filter === 'observe' && nics.length > 0;

/** Returns an empty text if the filter needs no attention. */
export function filterMark(server: Server): string {
  const { filtered, observed } = words.compute.filterMarks;
  return [server.filtered.length > 0 && filtered, isOnlyObserved(server) && observed]
    .filter(Boolean)
    .join(' · ');
}
