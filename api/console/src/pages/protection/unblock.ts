/** A partition's own unblock. */

import { words } from '../../words';
import * as api from '../../lib/api';
import { attempt } from '../../state/attempt';
import { refresh } from '../../state/polled.svelte';
import { toasts } from '../../state/toasts.svelte';

export async function unblock(partition: string, address: string): Promise<void> {
  if (
    (await attempt(address, () =>
      api.write('POST', `/partitions/${partition}/blocks/remove`, { addresses: [address] }),
    )) === null
  )
    return;
  toasts.say(address, words.ownProtection.unblocked(address));
  await refresh();
}
