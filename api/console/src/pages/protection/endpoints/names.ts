/** The names of telephone systems. Each change can be undone. */

import { SvelteMap } from 'svelte/reactivity';
import * as api from '../../../lib/api';
import type { Endpoint, Page, Written } from '../../../lib/dto';
import { safeText } from '../../../lib/text';
import { attempt } from '../../../state/attempt';
import { Resource } from '../../../state/resource.svelte';
import { toasts } from '../../../state/toasts.svelte';
import { words } from '../../../words';

export type Naming = Pick<Endpoint, 'network' | 'name' | 'customer'>;

/** The service of a system changes without an event. */
const SERVICE_MS = 5000;
export const PER = 50;

export class Names extends Resource<Page<Endpoint>> {
  /** The names that the user has given here, by network: the page that is shown may lack them. */
  readonly given = new SvelteMap<string, string>();

  constructor(view: () => { q: string | null; sort: string; page: number }) {
    super(() => '/endpoints', {
      params: () => ({ ...view(), external: 'true', per: PER }),
      changedBy: (event) => event.kind === 'settings',
      every: SERVICE_MS,
    });
  }

  /**
   * Returns whether it worked, and shows the reason if not. `before` is the name that it replaces.
   */
  async give(naming: Naming, before: Naming | null): Promise<boolean> {
    const { network, name, customer } = naming;
    const done = await attempt(network, () => api.write<Written>('PUT', pathOf(network), { name, customer }));
    if (done === null) return false;
    this.given.set(network, name);
    const run = () => void (before === null ? this.take(naming) : this.give(before, naming));
    toasts.show(network, words.endpoints.named(network, safeText(name)), {
      label: words.addressMenu.undo,
      run,
    });
    await this.load();
    return true;
  }

  async take(naming: Naming): Promise<void> {
    const { network, name } = naming;
    const done = await attempt(network, () => api.write<Written>('DELETE', pathOf(network)));
    if (done === null) return;
    this.given.delete(network);
    const run = () => void this.give(naming, null);
    toasts.show(network, words.endpoints.removed(safeText(name)), { label: words.addressMenu.undo, run });
    await this.load();
  }
}

function pathOf(network: string): string {
  return `/endpoints/${encodeURIComponent(network)}`;
}
