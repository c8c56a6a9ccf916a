/** The writes that let filtered packets pass. */

import { words } from '../../../words';
import { getAll } from '../../../lib/all';
import * as api from '../../../lib/api';
import { questions } from '../../../state/questions.svelte';
import type { Network, Server } from '../../compute/dto';
import { runAction } from '../../compute/writes';
import type { Remedy } from './filter';

/**
 * Asks for confirmation first: the guest decides what is on the list, and may have sent the packets
 * to get them allowed.
 */
export async function applyRemedy(remedy: Remedy, server: Server): Promise<void> {
  const subject = subjectOf(remedy, server);
  const { button, effect } = words.limits.remedies[remedy.kind];
  if (
    !(await questions.ask({
      title: `${button}: ${subject}`,
      text: effect(subject, server.partition),
      yes: button,
    }))
  )
    return;
  const changed = 'network' in remedy ? remedy.network : server.name;
  await runAction(changed, words.compute.saved(changed), () => write(remedy, server));
}

function subjectOf(remedy: Remedy, server: Server): string {
  if (remedy.kind === 'allow') return remedy.address;
  if (remedy.kind === 'reach') return remedy.target;
  return remedy.kind === 'filter_off' ? server.name : remedy.network;
}

/** The API replaces whole lists, so each is read again just before it is extended. */
async function write(remedy: Remedy, { id, partition: customer }: Server): Promise<unknown> {
  const path = 'network' in remedy ? `/networks/${encodeURIComponent(remedy.network)}` : `/vps/${id}`;
  switch (remedy.kind) {
    case 'allow':
      return api.write('PATCH', path, {
        allowed_addresses: [...(await api.get<Server>(path)).allowed_addresses, remedy.address],
      });
    case 'filter_off':
      return api.write('PATCH', path, { address_filter: 'off' });
    case 'reach_console':
      return api.write('PATCH', path, { reaches_console: true });
    case 'reach': {
      const network = (await getAll<Network>('/networks')).find(({ name }) => name === remedy.network);
      return api.write('PATCH', path, { reaches: [...(network?.reaches ?? []), remedy.target] });
    }
    case 'open': {
      const network = (await getAll<Network>('/networks')).find(({ name }) => name === remedy.network);
      return api.write('PATCH', path, { open_to: [...(network?.open_to ?? []), customer] });
    }
  }
}
