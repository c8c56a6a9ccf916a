/** Facts of a server that several places show. Pure. */

import { words } from '../../words';
import type { ServerWithUsage } from '../compute/dto';
import { size } from '../compute/units';

export function storageFacts({ storage }: ServerWithUsage): [string, string][] {
  const texts = words.servers;
  const shown = (bytes: number | null) => (bytes === null ? words.compute.states.unknown : size(bytes));
  return [
    [
      words.compute.pool,
      storage.kind === null || storage.kind === storage.pool
        ? storage.pool
        : `${storage.pool} (${storage.kind})`,
    ],
    [texts.provisioned, shown(storage.provisioned_bytes)],
    [texts.referenced, shown(storage.referenced_bytes)],
    [texts.exclusive, shown(storage.exclusive_bytes)],
  ];
}
