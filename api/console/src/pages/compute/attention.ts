/** The part of the dashboard's attention list that is about servers, their copies and the pools. */

import { getAll } from '../../lib/all';
import type { Page } from '../../lib/dto';
import { Polled } from '../../state/polled.svelte';
import { may } from '../../state/session.svelte';
import type { HostStorage, Job, Vps } from './dto';
import { copyNeeds, neighbourNeeds } from './needs';

const idleMs = 30_000;

export default function attention() {
  const jobs = new Polled<Page<Job>>(() => '/schedules', { idleMs });
  const servers = new Polled<Vps[]>(() => '/vps', { idleMs, fetch: getAll });
  const storage = new Polled<Page<HostStorage>>(() => '/storage', { idleMs });
  const sources = [jobs, ...(may('vps.read') ? [servers] : []), ...(may('host.read') ? [storage] : [])];
  return {
    sources,
    needs: () => [...copyNeeds(jobs.value?.items ?? [], servers.value ?? []), ...neighbourNeeds(storage.value?.items ?? [], servers.value ?? [])],
    follow() {
      const ends = sources.map((source) => source.follow());
      return () => ends.forEach((end) => end());
    },
  };
}
