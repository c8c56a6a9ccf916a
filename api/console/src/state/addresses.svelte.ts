/** What can be done with an address wherever it is shown: unblock, always allow, deny. */

import * as api from '../lib/api';
import type { Explanation, Written } from '../lib/dto';
import { Problem } from '../lib/problem';
import { words } from '../words';
import { attempt } from './attempt';
import type { Entry } from './lists';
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
    if (done !== null) toasts.show(address, words.blocks.unblockedToast(address));
    return done !== null;
  }

  /** Puts a network on the allowlist or the denylist, and offers to undo that. */
  async list(list: 'allow' | 'deny', network: string, note = ''): Promise<boolean> {
    const path = `/lists/${list}/${encodeURIComponent(network)}`;
    const put = (entry: { note: string; expires?: string | null }) =>
      attempt(network, (confirm) =>
        api.write<Written>('PUT', path, {
          ...entry,
          ...(confirm ? { confirm } : {}),
        }),
      );
    const found = await attempt(network, () =>
      api.get<{ items: Entry[] }>(`/lists/${list}${api.query({ q: network, per: '200' })}`),
    );
    if (found === null) return false;
    const before = found.items.find((entry) => entry.network === network);
    if ((await put({ note: note === '' ? (before?.note ?? '') : note })) === null) return false;
    const run = before
      ? () => void put({ note: before.note, expires: before.expires })
      : () => void this.delist(list, network);
    const undo = { label: words.addressMenu.undo, run };
    toasts.show(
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
    if (done !== null) toasts.show(network, words.addressMenu.delisted(network));
    return done !== null;
  }
}

export const addresses = new Addresses();
