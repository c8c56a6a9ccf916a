import { getAllBy } from '../../lib/all';
import { query, type Params } from '../../lib/api';
import type { Alert } from '../../lib/dto';
import { Polled } from '../../state/polled.svelte';

/** The most alerts that the API gives at once. */
const PER = 5000;

/**
 * A large cluster may have thousands of alerts, so a page asks only for those that concern it.
 * While `only` returns null, none is fetched.
 */
export function openAlerts(only: () => Params | null = () => ({})): Polled<Alert[]> {
  const pathOf = (params: Params | null) => params && `/alerts${query(params)}`;
  return new Polled<Alert[]>(() => pathOf(only()), {
    fetch: (path, signal) => getAllBy<Alert>(({ id }) => id, path, signal, { per: PER }),
  });
}
