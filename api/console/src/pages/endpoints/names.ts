/** The names of telephone systems. Each change has its way back. */

import * as api from '../../lib/api';
import type { Endpoint, Page, Written } from '../../lib/dto';
import { visible } from '../../lib/text';
import { attempt } from '../../state/attempt';
import { Resource } from '../../state/resource.svelte';
import { toasts } from '../../state/toasts.svelte';
import { words } from '../../words';

export type Naming = Pick<Endpoint, 'network' | 'name' | 'customer'>;

/** The service of a system changes without an event. */
const SERVICE_MS = 5000;

export class Names extends Resource<Page<Endpoint>> {
  constructor() {
    super(() => '/endpoints', { changedBy: (event) => event.kind === 'settings', every: SERVICE_MS });
  }

  /** Returns whether it worked; the user has read why not. `before` is the name that it replaces. */
  async give(naming: Naming, before: Naming | null): Promise<boolean> {
    const { network, name, customer } = naming;
    const done = await attempt(network, () => api.write<Written>('PUT', pathOf(network), { name, customer }));
    if (done === null) return false;
    const run = () => void (before === null ? this.take(naming) : this.give(before, naming));
    toasts.say(network, words.endpoints.named(network, visible(name)), {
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
    const run = () => void this.give(naming, null);
    toasts.say(network, words.endpoints.removed(visible(name)), { label: words.addressMenu.undo, run });
    await this.load();
  }
}

function pathOf(network: string): string {
  return `/endpoints/${encodeURIComponent(network)}`;
}

/** The names that fit a search, in their order. Pure. */
export function findNames(all: readonly Endpoint[], text: string): Endpoint[] {
  const wanted = text.trim().toLowerCase();
  const fits = ({ network, name, customer }: Endpoint) =>
    [network, name, customer].some((part) => part.toLowerCase().includes(wanted));
  return all.filter(fits).sort((one, two) => one.name.localeCompare(two.name));
}
