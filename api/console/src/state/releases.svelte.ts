/**
 * Tracks the unblocking of addresses: requested, decided, and carried out by each host. It shows
 * only what hosts have reported.
 */

import { SvelteMap } from 'svelte/reactivity';
import * as api from '../lib/api';
import { caughtUp, isResponding } from '../lib/cluster';
import { duration, remaining } from '../lib/countdown';
import type { Block, Unblocked, Written } from '../lib/dto';
import { Problem } from '../lib/problem';
import { words } from '../words';
import { attempt } from './attempt';
import { clock } from './clock.svelte';
import { hosts } from './cluster.svelte';
import { addToList, inBatches, type Entry } from './lists';
import { may } from './session.svelte';
import { toasts } from './toasts.svelte';

/** The log index of the release; null until the cluster has decided. */
type Release = { index: number | null };

class Releases {
  #open = new SvelteMap<string, Release>();

  /** The text of a row while its address is being unblocked; null otherwise. */
  progress(address: string): string | null {
    const release = this.#open.get(address);
    if (release === undefined) return null;
    if (release.index === null) return words.blocks.unblockingFirst;
    if (!may('host.read')) return words.blocks.unblocked;
    const allHosts = hosts.cluster?.hosts ?? [];
    return words.blocks.unblocking(caughtUp(allHosts, release.index).length, allHosts.length);
  }

  /** Whether every host that answers has carried it out. */
  isDone(address: string): boolean {
    const index = this.#open.get(address)?.index ?? null;
    if (!may('host.read')) return index !== null;
    const allHosts = (hosts.cluster?.hosts ?? []).filter(isResponding);
    return index !== null && allHosts.length > 0 && caughtUp(allHosts, index).length === allHosts.length;
  }

  forget(address: string): void {
    this.#open.delete(address);
  }

  /** Unblocks an address and offers to undo it. Returns the log index of the release, or null. */
  async unblock(block: Block): Promise<number | null> {
    const index = await this.release(block.address);
    const { address } = block;
    if (index !== null) toasts.show(address, words.blocks.unblockedToast(address), this.#undoOf(block));
    return index;
  }

  async release(address: string): Promise<number | null> {
    if (this.#open.has(address)) return null;
    this.#open.set(address, { index: null });
    try {
      const { log_index } = await (address.includes('/') ? undeny(address) : api.unblock(address));
      this.#open.set(address, { index: log_index });
      void hosts.load();
      return log_index;
    } catch (problem) {
      this.forget(address);
      if (!(problem instanceof Problem)) throw problem;
      if (problem.code === 'not_listed') toasts.show(address, words.blocks.goneBefore(address));
      else toasts.complain(address, words.blocks.didNotWork(problem.message));
      return null;
    }
  }

  /** Unblocks several addresses at once. Returns the log index of the release, or null. */
  async unblockSeveral(blocks: readonly Block[]): Promise<number | null> {
    const wanted = blocks.filter(({ address }) => !this.#open.has(address));
    const addresses = [...new Set(wanted.map(({ address }) => address))];
    for (const address of addresses) this.#open.set(address, { index: null });
    const done = await attempt('blocks', () => api.write<Unblocked>('POST', '/blocks/remove', { addresses }));
    const index = done?.log_index ?? null;
    for (const address of addresses) {
      if (index === null) this.forget(address);
      else this.#open.set(address, { index });
    }
    if (done === null) return null;
    void hosts.load();
    const undo = { label: words.blocks.undoSeveral, run: () => void blockSeveral(wanted) };
    toasts.show('blocks', words.blocks.unblockedSeveral(addresses.length - done.missing.length), undo);
    return index;
  }

  /** Blocks the address again for the remaining time, as a new block. */
  async #blockAgain(block: Block, ms: number): Promise<void> {
    const note = block.note ?? '';
    const draft = { address: block.address, seconds: secondsOf(ms), note };
    const done = await attempt(block.address, (confirm) =>
      api.block({ ...draft, ...(confirm ? { confirm } : {}) }, api.newIdempotencyKey()),
    );
    if (done === null) return;
    this.forget(block.address);
    toasts.show(block.address, words.blocks.undone(block.address, duration(ms)));
  }

  #undoOf(block: Block): { label: string; run: () => void } | null {
    if (block.sanction === 'permanent')
      return { label: words.blocks.undoDenied, run: () => void addToList('deny', [denial(block)]) };
    const left = remaining(block.since, block.until, clock.read());
    // A manual block covers a whole address, which would block more than before.
    if (left.state !== 'running' || block.port !== null || block.system !== undefined) return null;
    return { label: words.blocks.undo(left.text), run: () => void this.#blockAgain(block, left.ms) };
  }
}

export const releases = new Releases();

function undeny(network: string): Promise<Written> {
  return api.write<Written>('DELETE', `/lists/deny/${encodeURIComponent(network)}`);
}

/** The entry of the denylist that blocks an address. */
function denial({ address, note, until, rule }: Block): Entry {
  return { network: address, note: note ?? (rule === null ? '' : words.rules[rule]), expires: until };
}

function secondsOf(ms: number): number {
  return Math.max(1, Math.ceil(ms / 1000));
}

/** Blocks again what was unblocked: for the remaining time, or on the denylist. */
async function blockSeveral(blocks: readonly Block[]): Promise<void> {
  const denied = blocks.filter(({ sanction }) => sanction === 'permanent');
  if (denied.length > 0) await addToList('deny', denied.map(denial));
  const items = blocks.flatMap(({ address, port, system, since, until, note, sanction }) => {
    const left = remaining(since, until, clock.read());
    const wasTemporary =
      left.state === 'running' && sanction !== 'permanent' && port === null && system === undefined;
    return wasTemporary ? [{ address, seconds: secondsOf(left.ms), note: note ?? '' }] : [];
  });
  const done = await inBatches('blocks', items, (batch, confirm) =>
    api.write('POST', '/blocks/batch', {
      items: batch.map((item) => ({ ...item, ...(confirm ? { confirm } : {}) })),
    }),
  );
  if (done.length > 0) toasts.show('blocks', words.blocks.blockedAgain(done.length));
}
