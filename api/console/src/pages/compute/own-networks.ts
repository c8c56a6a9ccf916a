/** The networks in which the user may choose addresses. */

import { getAll } from '../../lib/all';
import { Polled } from '../../state/polled.svelte';
import { isProvider } from '../../state/session.svelte';
import type { Network } from './dto';

/** The provider may choose addresses in all networks, and a customer only in those that it owns. */
export function ownNetworks() {
  const listed = new Polled<Network[]>(() => (isProvider() ? null : '/networks'), { fetch: getAll });
  const owned = () => (listed.value ?? []).filter(({ partition: customer }) => customer !== 'system');
  return {
    follow: () => listed.follow(),
    owns: (network: string | null) => isProvider() || owned().some(({ name }) => name === network),
    ownsAny: () => isProvider() || owned().length > 0,
  };
}
