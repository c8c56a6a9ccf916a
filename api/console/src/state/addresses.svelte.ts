/** What can be done with an address wherever it is shown: unblock, always allow, deny. */

import * as api from '../lib/api';
import type { Explanation, Written } from '../lib/dto';
import { Problem } from '../lib/problem';
import { words } from '../words';
import { attempt } from './attempt';
import { toasts } from './toasts.svelte';

class Addresses {
  /** The address whose menu is open. */
  chosen = $state<string | null>(null);
  /** What the host says of it; null until it has answered. */
  explanation = $state.raw<Explanation | null>(null);

  async choose(address: string): Promise<void> {
    this.chosen = address;
    this.explanation = null;
    if (address.includes('/')) return;
    try {
      const explanation = await api.get<Explanation>(`/ip/${encodeURIComponent(address)}`);
      if (this.chosen === address) this.explanation = explanation;
    } catch (problem) {
      // The menu works without it.
      if (!(problem instanceof Problem)) throw problem;
    }
  }

  async unblock(address: string): Promise<boolean> {
    const done = await attempt(address, () => api.unblock(address));
    if (done !== null) toasts.say(address, words.blocks.unblockedToast(address));
    return done !== null;
  }

  /** Puts a network on the allowlist or the denylist, and offers to take it off again. */
  async list(list: 'allow' | 'deny', network: string, note = ''): Promise<boolean> {
    const path = `/lists/${list}/${encodeURIComponent(network)}`;
    const done = await attempt(network, (confirm) =>
      api.write<Written>('PUT', path, { note, ...(confirm ? { confirm } : {}) }),
    );
    if (done === null) return false;
    const undo = { label: words.addressMenu.undo, run: () => void this.delist(list, network) };
    toasts.say(
      network,
      list === 'allow' ? words.addressMenu.allowed(network) : words.addressMenu.denied(network),
      undo,
    );
    return true;
  }

  async delist(list: 'allow' | 'deny', network: string): Promise<boolean> {
    const path = `/lists/${list}/${encodeURIComponent(network)}`;
    const done = await attempt(network, (confirm) =>
      api.write<Written>('DELETE', path + api.query({ confirm: confirm ? 'true' : null })),
    );
    if (done !== null) toasts.say(network, words.addressMenu.delisted(network));
    return done !== null;
  }
}

export const addresses = new Addresses();
