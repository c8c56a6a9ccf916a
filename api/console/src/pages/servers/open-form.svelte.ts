/** The open form for a server, and the actions that need no form. */

import { words } from '../../words';
import * as api from '../../lib/api';
import { attempt } from '../../state/attempt';
import { questions } from '../../state/questions.svelte';
import { route } from '../../state/route.svelte';
import type { Created, Point, Started, Server, ServerAddress } from '../compute/dto';
import { runAction, announceTask } from '../compute/writes';
import { addressesOf, nicWithOnly } from './nics';

export type FormRequest =
  | { form: 'create' }
  | { form: 'import' }
  | {
      form:
        | 'clone'
        | 'rename'
        | 'move'
        | 'failback'
        | 'stop'
        | 'restart'
        | 'edit'
        | 'mac'
        | 'export'
        | 'password';
      server: Server;
    }
  | { form: 'address'; server: Server; old: ServerAddress | null }
  | { form: 'takeover'; servers: readonly Server[]; point?: Point };

/** The SIP accounts of a telephone system that has just been created. */
export interface NewAccounts {
  name: string;
  server: string | null;
  accounts: Created['accounts'];
  echo: string | null;
}

class Forms {
  /**
   * Accounts that the user has not confirmed yet. They outlive their form and their page, since the
   * host cannot repeat them.
   */
  accounts = $state.raw<NewAccounts[]>([]);
  open = $state.raw<FormRequest | null>(null);
  /** For each server that this browser has stopped, the time at which its grace period ends. */
  deadlines = $state<Record<string, number>>({});
}

export const forms = new Forms();

export function start({ id, name }: Server): Promise<void> {
  delete forms.deadlines[id];
  return runAction(name, words.servers.starts(name), () => api.write('POST', `/vps/${id}/start`));
}

export const eject = ({ id, name }: Server): Promise<void> =>
  runAction(name, words.servers.machine.ejected, () => api.write('POST', `/vps/${id}/eject`));

export async function remove({ id, name }: Server): Promise<void> {
  const texts = words.servers;
  if (
    !(await questions.ask({
      title: words.compute.named(texts.delete, name),
      text: texts.deleteHelp,
      yes: texts.delete,
      typed: name,
    }))
  )
    return;
  const started = await attempt(name, () => api.write<Started>('DELETE', `/vps/${id}`));
  if (started === null) return;
  if (route.path !== '/servers') route.go('/servers');
  announceTask(name, 'delete', started);
}

export const pathOf = ({ id }: Server, address: string): string =>
  `/vps/${id}/addresses/${encodeURIComponent(address)}`;

export async function removeAddress(server: Server, address: string): Promise<void> {
  const texts = words.servers;
  const nic = nicWithOnly(server.nics, address);
  const effects = [
    texts.phonesLose(address),
    nic && texts.nicRemoved(nic.name, nic.mac),
    addressesOf(server).length === 1 && texts.lastAddress,
    texts.addressApplies[server.engine],
  ];
  if (
    !(await questions.ask({
      title: texts.removeAddress(address),
      text: effects.filter(Boolean).join(' '),
      yes: words.compute.remove,
    }))
  )
    return;
  await runAction(server.name, words.compute.removed(address), () =>
    api.write('DELETE', pathOf(server, address)),
  );
}

export async function testRestore({ id, name }: Server, to: string): Promise<void> {
  const started = await attempt(name, () => api.write<Started>('POST', `/vps/${id}/drill`, { to }));
  if (started !== null) announceTask(name, 'drill', started);
}
