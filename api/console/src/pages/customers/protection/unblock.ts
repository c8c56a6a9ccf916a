/** Lets a customer unblock an address for its own systems. */

import { words } from '../../../words';
import * as api from '../../../lib/api';
import { attempt } from '../../../state/attempt';
import { refresh } from '../../../state/polled.svelte';
import { questions } from '../../../state/questions.svelte';
import { toasts } from '../../../state/toasts.svelte';

export async function unblock(customer: string, address: string): Promise<void> {
  if (
    (await attempt(address, () =>
      api.write('POST', `/partitions/${customer}/blocks/remove`, { addresses: [address] }),
    )) === null
  )
    return;
  toasts.show(address, words.ownProtection.unblocked(address));
  await refresh();
}

/**
 * A new office whose phones have never worked counts as an attacker too, so unblocking stays
 * possible after a warning.
 */
export async function unblockAttacker(customer: string, address: string): Promise<void> {
  const texts = words.ownProtection;
  const question = {
    title: words.blocks.unblockNamed(address),
    text: texts.anywayHelp,
    yes: texts.anyway,
    typed: address,
  };
  if (await questions.ask(question)) await unblock(customer, address);
}
