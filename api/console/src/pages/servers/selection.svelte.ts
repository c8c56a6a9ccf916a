/** The selected servers of one filtered list, over all its pages. */

import { SvelteMap } from 'svelte/reactivity';
import { getAll } from '../../lib/all';
import * as api from '../../lib/api';
import type { Page } from '../../lib/dto';
import { Selection } from '../../state/selection.svelte';
import type { Server, ServerName } from '../compute/dto';

export class ServerSelection extends Selection {
  /**
   * The names by id. There are no more than the cluster has had servers while the list was open.
   */
  readonly #seen = new SvelteMap<string, string>();

  servers = $derived<ServerName[]>(
    [...this.#seen].filter(([id]) => this.has(id)).map(([id, name]) => ({ id, name })),
  );

  constructor(readonly filterQuery: string) {
    super();
  }

  see(servers: readonly ServerName[]): void {
    for (const { id, name } of servers) this.#seen.set(id, name);
  }

  /** Selects the servers that match now. A server that matches later is not selected. */
  async allThatMatch(): Promise<void> {
    const { items } = await api.get<Page<ServerName>>(`/vps-names${this.filterQuery}`);
    this.see(items);
    this.clear();
    this.all(
      items.map(({ id }) => id),
      true,
    );
  }

  /** Fetches the full records of the selected servers that still match. */
  async fetch(): Promise<Server[]> {
    return (await getAll<Server>(`/vps${this.filterQuery}`)).filter(({ id }) => this.has(id));
  }
}
