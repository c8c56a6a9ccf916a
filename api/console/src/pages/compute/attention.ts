/** The part of the dashboard's attention list that is about servers and their copies. */

import { getAll } from '../../lib/all';
import type { Page } from '../../lib/dto';
import { Polled } from '../../state/polled.svelte';
import { may } from '../../state/session.svelte';
import type { Job, Vps } from './dto';
import { copyNeeds } from './needs';

const idleMs = 30_000;

export default function attention() {
  const jobs = new Polled<Page<Job>>(() => '/schedules', { idleMs });
  const servers = new Polled<Vps[]>(() => '/vps', { idleMs, fetch: getAll });
  const sources = may('vps.read') ? [jobs, servers] : [jobs];
  return {
    sources,
    needs: () => copyNeeds(jobs.value?.items ?? [], servers.value ?? []),
    follow() {
      const ends = sources.map((source) => source.follow());
      return () => ends.forEach((end) => end());
    },
  };
}
