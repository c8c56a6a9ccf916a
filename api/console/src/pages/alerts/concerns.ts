/** Which alerts concern a server. Pure. */

import type { Alert } from '../../lib/dto';
import type { Server } from '../compute/dto';

/** The alerts of a host that explain a server's state, or why its phones are unknown. */
const OF_HOST = ['host-inactive', 'engines-down', 'no-sensor'];
/** The alerts of a host that may concern only some of its servers. */
const OF_SOME = ['host-stalled', 'uplink-down'];

/** Whether an alert is about this server, or about a trouble of its pool or its host. */
export function concerns({ kind, subject, host, affected }: Alert, server: Server): boolean {
  if (subject.type === 'pool') return subject.name === server.pool && host?.id === server.host.id;
  if (OF_SOME.includes(kind))
    return subject.id === server.host.id && affected.some((item) => item.server.id === server.id);
  return (
    (subject.type === 'server' && subject.id === server.id) ||
    (subject.type === 'host' && subject.id === server.host.id && OF_HOST.includes(kind))
  );
}
