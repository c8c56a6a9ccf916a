/** Which alerts concern a server. Pure. */

import type { Alert } from '../../lib/dto';
import type { Vps } from '../compute/dto';

/** Whether an alert is about this server, its pool or its host. */
export function concerns({ subject, host }: Alert, vps: Vps): boolean {
  if (subject.type === 'pool') return subject.name === vps.pool && host?.id === vps.host.id;
  return (subject.type === 'server' && subject.id === vps.id) || (subject.type === 'host' && subject.id === vps.host.id);
}
