/** What the list of jobs derives from them. Pure. */

import { find } from '../../../lib/find';
import type { Job } from '../../compute/dto';

const DAY_MINUTES = 1440;

const hasTrouble = (job: Job): boolean =>
  (job.last_run?.failed ?? 0) > 0 || job.slow_link || job.cycle_too_short;

/**
 * The jobs with the text in their name, their target or a server's name; those in trouble first.
 */
export function jobsFound(jobs: readonly Job[], text: string): Job[] {
  return find(jobs, text, (job) => [
    job.name,
    job.dataset,
    job.to?.name,
    job.to_site,
    ...job.vps.map(({ name }) => name),
  ]).sort((a, b) => Number(hasTrouble(b)) - Number(hasTrouble(a)));
}

const minutesOf = (time: string) => Number(time.slice(0, 2)) * 60 + Number(time.slice(3, 5));

/**
 * A time of day of the zone `from`, as the clocks of `to` show it now: by default, the reader's.
 */
export function inZone(time: string, from: string, now: number, to?: string): string {
  const clockOf = (timeZone?: string) => minutesOf(new Date(now).toLocaleTimeString('en-GB', { timeZone }));
  try {
    const minutes = (minutesOf(time) + clockOf(to) - clockOf(from) + DAY_MINUTES) % DAY_MINUTES;
    return new Date(minutes * 60_000).toISOString().slice(11, 16);
  } catch {
    // The browser does not know the zone.
    return `${time} ${from}`;
  }
}
