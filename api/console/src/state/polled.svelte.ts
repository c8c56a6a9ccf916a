/**
 * A document that the live stream does not report, fetched again and again while the page is
 * visible.
 */

import * as api from '../lib/api';
import { Problem } from '../lib/problem';
import { live } from './live.svelte';

const IDLE_MS = 5000;
const BUSY_MS = 1000;
/**
 * The pause before the next request is at least this many times as long as the last answer took, to
 * spare a slow host.
 */
const REST = 2;

const followed = new Set<{ load: () => Promise<void> }>();

/** Fetches all polled documents again. Call it after a write. */
export async function refresh(): Promise<void> {
  await Promise.all([...followed].map((polled) => polled.load()));
}

interface Options<Document> {
  /** Whether work is in progress, so that the document changes every second. */
  isBusy?: (value: Document) => boolean;
  fetch?: (path: string, signal: AbortSignal) => Promise<Document>;
  idleMs?: number;
}

export class Polled<Document> {
  /** An answer counts only for the path that it was asked for, however late it comes. */
  #answer = $state.raw<{ path: string; value: Document | null; problem: Problem | null } | null>(null);
  #request: AbortController | null = null;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #path = $derived.by(() => this.path());

  /** `path` has the query too. While it is null, nothing is fetched. */
  constructor(
    readonly path: () => string | null,
    readonly options: Options<Document> = {},
  ) {}

  get value(): Document | null {
    return this.#answer?.path === this.#path ? this.#answer.value : null;
  }

  get problem(): Problem | null {
    return this.#answer?.path === this.#path ? this.#answer.problem : null;
  }

  /**
   * Keeps the document up to date until the returned function is called. Call it in an `$effect`.
   */
  follow(): () => void {
    followed.add(this);
    void this.load();
    return () => {
      followed.delete(this);
      clearTimeout(this.#timer);
      this.#request?.abort();
    };
  }

  async load(): Promise<void> {
    const path = this.#path;
    clearTimeout(this.#timer);
    this.#request?.abort();
    if (path === null) return;
    this.#request = new AbortController();
    const { signal } = this.#request;
    const began = Date.now();
    try {
      const value = await (this.options.fetch?.(path, signal) ?? api.get<Document>(path, {}, signal));
      if (signal.aborted) return;
      this.#answer = { path, value, problem: null };
    } catch (problem) {
      if (signal.aborted) return;
      if (!(problem instanceof Problem)) throw problem;
      const isGone = problem.status === 404;
      this.#answer = { path, value: isGone ? null : this.value, problem };
      if (isGone) return;
    }
    const isBusy = this.value !== null && this.options.isBusy?.(this.value);
    this.#wait(Math.max(isBusy ? BUSY_MS : (this.options.idleMs ?? IDLE_MS), (Date.now() - began) * REST));
  }

  #wait(ms: number): void {
    this.#timer = setTimeout(
      () => (live.paused || globalThis.document?.hidden ? this.#wait(BUSY_MS) : void this.load()),
      ms,
    );
  }
}
