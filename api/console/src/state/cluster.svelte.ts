/** The hosts as this one sees them. */

import * as api from '../lib/api';
import { leaderOf } from '../lib/cluster';
import type { Cluster, Host, LiveEvent, Page } from '../lib/dto';
import { Problem } from '../lib/problem';
import { words } from '../words';
import { live } from './live.svelte';
import { route } from './route.svelte';
import { may } from './session.svelte';

/** The stream reports hosts every two seconds; this is for times without a stream. */
const POLL_MS = 10_000;

class Hosts {
  cluster = $state.raw<Cluster | null>(null);

  /** Why nothing can be changed now; null if it can. */
  get writesRefused(): string | null {
    if (route.at !== null) return words.past.readOnly;
    if (live.status === 'lost') return words.cluster.lostShort;
    if (this.cluster?.removed) return words.cluster.removedShort;
    if (this.cluster !== null && this.cluster.leader === null) return words.cluster.noLeaderShort;
    return null;
  }

  /** Keeps the hosts up to date until the returned function is called. */
  follow(): () => void {
    void this.load();
    const timer = setInterval(() => void this.load(), POLL_MS);
    const forget = live.listen((event) => this.#receive(event));
    return () => {
      clearInterval(timer);
      forget();
      this.cluster = null;
    };
  }

  async load(): Promise<void> {
    if (!may('host.read')) return;
    try {
      this.cluster = await api.cluster();
      live.heard(this.cluster.applied);
    } catch (problem) {
      // The state of the stream shows that the host does not answer.
      if (!(problem instanceof Problem)) throw problem;
    }
  }

  #receive(event: LiveEvent): void {
    if (event.kind === 'hosts' && this.cluster !== null) this.#take(this.cluster, event.data);
    else if (event.kind === 'hosts' || event.kind === 'hello' || event.kind === 'resync') void this.load();
  }

  /**
   * The stream does not name the leader, so the cluster is fetched when the hosts' roles contradict
   * the known leader.
   */
  #take(cluster: Cluster, page: Page<Host>): void {
    this.cluster = { ...cluster, hosts: page.items, as_of: page.as_of };
    live.heard(page.as_of);
    if (leaderOf(page.items) !== cluster.leader) void this.load();
  }
}

export const hosts = new Hosts();
