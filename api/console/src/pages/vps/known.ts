/** The servers as their list last had them: a server's page shows that until its own answer comes. */

import { getAll } from '../../lib/all';
import { sessions } from '../../state/session.svelte';
import type { Vps } from '../compute/dto';

/** An older state would mislead more than an empty page. */
const FRESH_MS = 60_000;

let last = { session: '', at: 0, servers: [] as Vps[] };

export async function getServers(path = '/vps', signal?: AbortSignal): Promise<Vps[]> {
  const servers = await getAll<Vps>(path, signal);
  last = { session: sessions.csrfToken, at: Date.now(), servers };
  return servers;
}

export function known(id: string | undefined): Vps | null {
  if (last.session !== sessions.csrfToken || Date.now() - last.at > FRESH_MS) return null;
  return last.servers.find((vps) => vps.id === id) ?? null;
}
