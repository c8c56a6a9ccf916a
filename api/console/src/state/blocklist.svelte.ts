/** The page of active blocks: fetches the view of the address bar, then updates rows in place. */

import * as api from '../lib/api';
import type { Block, LiveEvent, Page } from '../lib/dto';
import {
  catchUp,
  fromPage,
  hidesAll,
  isAfter,
  passTime,
  reduceList,
  uncover,
  type BlockList,
} from '../lib/list';
import { Problem } from '../lib/problem';
import { filterOf, readView, type BlocksView } from '../lib/view';
import { clock } from './clock.svelte';
import { live } from './live.svelte';
import { releases } from './releases.svelte';
import { route } from './route.svelte';

/** An empty list shows new addresses by itself, this soon after the first. */
const SHOW_AT_ONCE_MS = 200;
/** The API's maximum. */
const MAX_PER_REQUEST = 200;
/** The delay before a failed fetch is retried. */
const RETRY_MS = 3000;

export class BlocklistPage {
  list = $state.raw<BlockList | null>(null);
  problem = $state.raw<Problem | null>(null);
  /** Another view than the visible one is being fetched. */
  isSwitching = $state(false);

  view: BlocksView = $derived(readView(route.params));

  #shown: BlocksView | null = null;
  #request: AbortController | null = null;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** For each open request, the events since it was sent. */
  #meanwhile = new Set<LiveEvent[]>();

  /** Keeps the page up to date until the returned function is called. */
  follow(): () => void {
    const forget = live.listen((event) => this.#receive(event));
    return () => {
      forget();
      clearTimeout(this.#timer);
      this.#request?.abort();
    };
  }

  /** Fetches the view. Further pages of the same view show the same log index as the first. */
  async load(view: BlocksView): Promise<void> {
    const pinned = this.#shown !== null && view.page !== 1 && sameButPage(this.#shown, view);
    await this.#fetch(view, pinned ? this.list?.asOf : undefined);
  }

  /** Shows the new blocks. */
  async show(): Promise<void> {
    if (this.view.page === 1) await this.#fetch(this.view);
    else {
      this.#shown = null;
      route.go(route.with({ page: null }));
    }
  }

  turnTo(page: number): void {
    route.go(route.with({ page: page === 1 ? null : page }));
  }

  pass(now: number): void {
    if (this.list === null || live.paused) return;
    const before = this.list;
    this.list = passTime(before, now);
    if (this.list === before) return;
    const left = new Set(this.list.rows.map((row) => row.block.address));
    for (const row of before.rows) if (!left.has(row.block.address)) releases.forget(row.block.address);
    if (hidesAll(this.list) || (this.list.rows.length === 0 && this.list.total > 0)) void this.show();
  }

  async unblock(block: Block): Promise<void> {
    const index = await releases.unblock(block);
    if (index !== null) this.#release(block.address, index);
  }

  async unblockSeveral(blocks: readonly Block[]): Promise<void> {
    const index = await releases.unblockSeveral(blocks);
    if (index !== null) for (const { address } of blocks) this.#release(address, index);
  }

  /** Undoes a manual block, even if its row is not visible. */
  async unblockAddress(address: string): Promise<void> {
    const row = this.list?.rows.find((candidate) => candidate.block.address === address);
    if (row !== undefined) await this.unblock(row.block);
    else await releases.release(address);
  }

  #receive(event: LiveEvent): void {
    if (isGap(event, this.list?.asOf ?? 0)) void this.catchUp();
    if (event.kind === 'block' || event.kind === 'denied') releases.forget(event.data.address);
    if (live.paused) return;
    this.#apply(event);
    if (event.kind === 'delisted' && event.data.list === 'deny') void this.#uncover(event.data.network);
  }

  /** Only the denial has ended: a temporary block of the same address goes on. */
  async #uncover(address: string): Promise<void> {
    if (!this.list?.rows.some(({ block }) => block.address === address)) return;
    try {
      const { items } = await api.blocks({ q: address, per: MAX_PER_REQUEST });
      if (this.list !== null) this.list = uncover(this.list, items);
    } catch (problem) {
      // The row says that it is unblocked, until the list is fetched again.
      if (!(problem instanceof Problem)) throw problem;
    }
  }

  #release(address: string, index: number): void {
    this.#apply({ kind: 'release', data: { address, cause: 'manual', log_index: index } });
  }

  #apply(event: LiveEvent): void {
    for (const events of this.#meanwhile) events.push(event);
    if (this.list !== null) this.#set(this.list, [event]);
  }

  #set(list: BlockList, events: readonly LiveEvent[]): void {
    this.list = events.reduce((soFar, event) => reduceList(soFar, event, this.view, clock.read()), list);
    if (hidesAll(this.list)) this.#later(SHOW_AT_ONCE_MS, () => this.#showIfHidden());
  }

  /** Keeps rows that are disappearing: a new page would remove them at once. */
  #showIfHidden(): void {
    if (this.list !== null && hidesAll(this.list)) void this.show();
  }

  /** Catches up after a gap: the stream was lost, or the user had paused it. */
  async catchUp(): Promise<void> {
    if (this.list === null || live.paused) return;
    try {
      const view = this.view;
      const { page: all, later } = await this.#fetchPage({
        ...filterOf(view),
        page: 1,
        per: MAX_PER_REQUEST,
      });
      if (this.view !== view || this.list === null || all.as_of < this.list.asOf) return;
      if (all.items.length === all.total) this.#set(catchUp(this.list, all, view, clock.read()), later);
      else await this.#fetch(view);
    } catch (problem) {
      // The stream's next hello message leads to another attempt.
      if (!(problem instanceof Problem)) throw problem;
    }
  }

  async #fetch(view: BlocksView, asOf?: number): Promise<void> {
    this.#request?.abort();
    clearTimeout(this.#timer);
    const request = new AbortController();
    this.#request = request;
    this.isSwitching = true;
    try {
      const { page, later } = await this.#fetchPage({ ...view, as_of: asOf }, request.signal);
      live.heard(page.as_of);
      // New blocks stay new on another page of the same log index.
      this.#set({ ...fromPage(page), fresh: asOf === undefined ? [] : (this.list?.fresh ?? []) }, later);
      if (later.some((event) => isGap(event, page.as_of))) void this.catchUp();
      this.#shown = view;
      this.problem = null;
      this.isSwitching = false;
    } catch (problem) {
      if (request.signal.aborted) return;
      if (!(problem instanceof Problem)) throw problem;
      this.problem = problem;
      this.isSwitching = false;
      this.#later(RETRY_MS, () => void this.#fetch(view));
    }
  }

  /**
   * Fetches a page, with the events that arrived during the request. Without them an unblocked row
   * would come back.
   */
  async #fetchPage(
    query: api.BlocksQuery,
    signal?: AbortSignal,
  ): Promise<{ page: Page<Block>; later: LiveEvent[] }> {
    const events: LiveEvent[] = [];
    this.#meanwhile.add(events);
    try {
      const page = await api.blocks(query, signal);
      return { page, later: events.filter((event) => isAfter(event, page.as_of)) };
    } finally {
      this.#meanwhile.delete(events);
    }
  }

  #later(ms: number, run: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(run, ms);
  }
}

/** Whether the stream may have left out entries after this index. */
function isGap(event: LiveEvent, index: number): boolean {
  return event.kind === 'resync' || (event.kind === 'hello' && isAfter(event, index));
}

function sameButPage(a: BlocksView, b: BlocksView): boolean {
  return JSON.stringify([filterOf(a), a.per]) === JSON.stringify([filterOf(b), b.per]);
}
