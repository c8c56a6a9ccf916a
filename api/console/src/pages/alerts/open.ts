/** The open alerts. */

import { getAllBy } from '../../lib/all';
import type { Alert } from '../../lib/dto';
import { Polled } from '../../state/polled.svelte';

export function openAlerts(): Polled<Alert[]> {
  return new Polled<Alert[]>(() => '/alerts', {
    fetch: (path, signal) => getAllBy<Alert>(({ id }) => id, path, signal),
  });
}
