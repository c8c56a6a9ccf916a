/** The networks in which the user may choose addresses. */

import { getAll } from '../../lib/all';
import { Polled } from '../../state/polled.svelte';
import { isProvider } from '../../state/session.svelte';
import type { Network } from './dto';

/** The provider may choose in all. A customer can list only those that the customer's partitions own. */
export function ownNetworks() {
  const listed = new Polled<Network[]>(() => (isProvider() ? null : '/networks'), { fetch: getAll });
  return {
    follow: () => listed.follow(),
    owns: (network: string | null) => isProvider() || (listed.value ?? []).some(({ name }) => name === network),
    ownsAny: () => isProvider() || (listed.value ?? []).length > 0,
  };
}
