/** What the pages of sites say of a site, and what their forms send. Pure. */

import { words } from '../../words';
import type { Site, SiteTasks } from '../compute/dto';
import { bytes, whole } from '../compute/fields';
import { size, writeSize } from '../compute/units';

const MAX_KEEP_DAYS = 365;
const USUAL_KEEP_DAYS = 7;

export type Terms = ReturnType<typeof termsOf>;

/** The fields for what a source may keep here. */
export function termsOf(site: Pick<Site, 'quota_bytes' | 'keep_days'> | null) {
  return {
    quota: site?.quota_bytes ? writeSize(site.quota_bytes) : '',
    days: String(site?.keep_days ?? USUAL_KEEP_DAYS),
  };
}

/**
 * Returns only what differs from `before`, since a quota from the command line may be a size that
 * the field cannot read.
 */
export function changedTerms({ quota, days }: Terms, before: Terms) {
  return {
    ...(quota !== before.quota && { quota_bytes: quota.trim() === '' ? 0 : bytes('quota_bytes', quota) }),
    ...(days !== before.days && { keep_days: whole('keep_days', days, 0, MAX_KEEP_DAYS) }),
  };
}

export const space = (used: number, quota: number | null): string =>
  quota === null ? words.sites.noQuota(size(used)) : words.compute.of(size(used), size(quota));

export const takenOver = ({ servers }: Pick<Site, 'servers'>): Site['servers'] =>
  servers.filter((server) => server.taken_over);
export const unmapped = ({ networks }: Pick<Site, 'networks'>): string[] =>
  networks.filter(({ to }) => to === null).map(({ network }) => network);

/** Whether an answer has more to say than that its tasks have started. */
export function hasRemarks({
  skipped,
  changes,
  allowed,
  allowlist_problem: problem,
}: Omit<SiteTasks, 'tasks'>): boolean {
  return skipped.length > 0 || changes.length > 0 || allowed > 0 || problem !== null;
}
