/** Caches the servers of the last list, which a server's page shows until its own answer comes. */

import * as api from '../../lib/api';
import { route } from '../../state/route.svelte';
import { sessions } from '../../state/session.svelte';
import type { Server, ServerList } from '../compute/dto';

/** An older state would mislead more than an empty page. */
const FRESH_MS = 60_000;

let last = { session: '', moment: null as string | null, at: 0, servers: [] as Server[] };

export async function getPage(path: string, signal: AbortSignal): Promise<ServerList> {
  const moment = route.at;
  const list = await api.get<ServerList>(path, {}, signal);
  last = { session: sessions.csrfToken, moment, at: Date.now(), servers: list.items };
  return list;
}

export function cachedServer(id: string | undefined): Server | null {
  if (last.session !== sessions.csrfToken || last.moment !== route.at || Date.now() - last.at > FRESH_MS)
    return null;
  return last.servers.find((server) => server.id === id) ?? null;
}
