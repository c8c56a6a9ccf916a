/**
 * A ranking of the dashboard. It is fetched for the chosen range, and counted up by live attacks.
 */

import type { components } from '$openapi';
import { incremented, type Count } from '../../../lib/dashboard-counts';
import type { Attack, BlockedCountry, EndpointCount, LiveEvent, Page } from '../../../lib/dto';
import { live } from '../../../state/live.svelte';
import { Resource } from '../../../state/resource.svelte';

type Row = EndpointCount | BlockedCountry | components['schemas']['CountryCount'];

/**
 * The range moves on without any event, and rows that are not on the fetched page are not counted
 * here.
 */
const POLL_MS = 30_000;
/** Many blocks at once lead to one request in this time. */
const BLOCKS_MS = 2000;
/** This many recent attacks are kept, since an answer that is on its way may lack them. */
const MAX_RECENT = 2000;

interface Options {
  path: string;
  params: () => Record<string, string | number | null>;
  /**
   * Identifies the rows that the parameters ask for, so that old rows never show under a new
   * heading.
   */
  view: () => string;
  /**
   * Returns the row that an attack belongs to. It is absent for rankings of blocks, which only the
   * host can count.
   */
  keyOf?: (attack: Attack) => string;
}

function count(row: Row): Count {
  if ('endpoint' in row)
    return { key: row.endpoint, n: row.attacks, name: row.name ?? null, customer: row.customer ?? null };
  return {
    key: row.country ?? '',
    n: 'addresses' in row ? row.addresses : row.attacks,
    name: null,
    customer: null,
  };
}

export class Counts {
  readonly #answer: Resource<Page<Row>>;
  readonly #options: Options;
  #recent = $state.raw<readonly Attack[]>([]);
  #view = '';
  #blocksAt = 0;

  constructor(options: Options) {
    this.#options = options;
    this.#answer = new Resource(() => options.path, {
      params: options.params,
      every: POLL_MS,
      changedBy: (event) => this.#changes(event),
    });
  }

  /** Null until they are known. */
  rows = $derived.by((): Count[] | null => {
    const answer = this.#answer.value;
    const { keyOf } = this.#options;
    if (answer === null) return null;
    const later = this.#recent.filter((attack) => attack.log_index > answer.as_of);
    return incremented(
      answer.items.map(count),
      keyOf === undefined ? [] : later.map(keyOf),
      answer.total <= answer.items.length,
    );
  });

  get total(): number {
    return Math.max(this.#answer.value?.total ?? 0, this.rows?.length ?? 0);
  }

  get problem(): string | null {
    return this.#answer.problem?.message ?? null;
  }

  /** Call it in an `$effect`. */
  follow(): () => void {
    const view = this.#options.view();
    if (view !== this.#view) this.#answer.value = null;
    this.#view = view;
    const forget = live.listen((event) => {
      if (event.kind === 'attack' && !live.paused)
        this.#recent = [...this.#recent.slice(1 - MAX_RECENT), event.data];
    });
    const stop = this.#answer.follow();
    return () => {
      forget();
      stop();
    };
  }

  load(): Promise<void> {
    return this.#answer.load();
  }

  #changes({ kind }: LiveEvent): boolean {
    if (this.#options.keyOf !== undefined || !['block', 'denied', 'release', 'delisted'].includes(kind))
      return false;
    if (performance.now() - this.#blocksAt < BLOCKS_MS) return false;
    this.#blocksAt = performance.now();
    return true;
  }
}
