/**
 * The form of a job, and the request that it makes. An invalid field throws the same problem that
 * the host would return.
 */

import { words } from '../../../words';
import type { Job } from '../../compute/dto';
import { readSpan, span, writeSpan } from '../../compute/spans';
import { given, refuse, whole } from '../../compute/fields';

/** The cycles are in minutes. */
export const CYCLES = [1, 5, 15, 30, 60, 120, 240, 360, 480, 720, 1440];
export const SHORTEST_WITH_START = 120;
const MAX_KEPT = 64;
const MAX_MBPS = 1_000_000;
/** The longest cycle for which a new job proposes the automatic failover: it then loses little. */
const LONGEST_AUTOMATIC = 5;
const MAX_AGE_SECONDS = [60, 31 * 86_400] as const;

export type Draft = ReturnType<typeof draftOf>;

/** This prefix cannot clash with a host's name, which has no space. */
const SITE = 'site ';
export const siteTarget = (name: string): string => SITE + name;
export const isToSite = ({ target }: Draft): boolean => target.startsWith(SITE);

/** The target with which the cluster chooses a host for each server. */
export const ANY_HOST = 'auto';

/** `site` is the target of a new job. */
export function draftOf(job: Job | null, kind: Job['kind'], site: string | null = null) {
  const toSite = job?.to_site ?? site;
  return {
    name: job?.name ?? '',
    target:
      toSite !== null ? siteTarget(toSite) : job?.to_auto ? ANY_HOST : (job?.dataset ?? job?.to?.name ?? ''),
    selection: job?.selection === 'partition' ? `partition ${job.partition}` : (job?.selection ?? 'all'),
    listed: job?.selection === 'listed' ? job.vps.map(({ name }) => name) : [],
    enabled: job?.enabled ?? true,
    every: job?.every_minutes ?? (kind === 'backup' ? 1440 : 240),
    at: job?.at ?? '',
    zone: job?.time_zone ?? Intl.DateTimeFormat().resolvedOptions().timeZone,
    keep: String(job?.keep ?? 2),
    limit: String(job?.limit_mbps ?? ''),
    /** Null in a new job, until the user has chosen. */
    failover: job?.failover ?? null,
    maxAge: job?.max_age_seconds ? writeSpan(job.max_age_seconds) : '',
  };
}

export function destination(
  draft: Draft,
  kind: Job['kind'],
): { dataset: string } | { to: string } | { to_site: string } {
  if (draft.target === '') refuse('to', words.jobs.targetMissing[kind]);
  if (kind === 'backup') return { dataset: draft.target };
  return isToSite(draft) ? { to_site: draft.target.slice(SITE.length) } : { to: draft.target };
}

export function selection({ selection, listed }: Draft): { vps: string[] } | { partition: string } {
  if (selection === 'all') return { vps: [] };
  if (selection !== 'listed') return { partition: selection.slice('partition '.length) };
  // The API takes an empty list for all servers.
  return listed.length === 0 ? refuse('vps', words.jobs.serversMissing) : { vps: listed };
}

export function settings(draft: Draft, kind: Job['kind']) {
  const at = draft.every < SHORTEST_WITH_START ? undefined : given(draft.at);
  if (at !== undefined && !/^(?:[01]?\d|2[0-3]):[0-5]\d$/.test(at)) refuse('at', words.jobs.notTime(at));
  return {
    enabled: draft.enabled,
    every_minutes: draft.every,
    at,
    time_zone: at === undefined ? undefined : given(draft.zone),
    keep: kind === 'backup' ? undefined : whole('keep', draft.keep, 1, MAX_KEPT),
    limit_mbps: draft.limit.trim() === '' ? 0 : whole('limit', draft.limit, 1, MAX_MBPS),
  };
}

/**
 * The settings for a job that follows the defaults. Those may have changed since the form was
 * opened, and sending the old cycle would then detach the job from them.
 */
export function changedSettings(draft: Draft, before: Draft, kind: Job['kind']) {
  const { every_minutes, at, time_zone, ...rest } = settings(draft, kind);
  const isSame = draft.every === before.every && draft.at === before.at && draft.zone === before.zone;
  return isSame ? rest : { every_minutes, at, time_zone, ...rest };
}

export const failoverOf = ({ failover, every }: Draft) =>
  failover ?? (every <= LONGEST_AUTOMATIC ? 'automatic' : 'manual');

/** The maximum age, in seconds, that the hosts use if the job sets none. */
export const usualMaxAge = ({ every }: Draft): number => 2 * every * 60 + 3600;

/** Returns only what differs from `before`, so that another user's change of the rest stays. */
export function failover(draft: Draft, before: Draft, kind: Job['kind']) {
  if (kind === 'backup' || isToSite(draft)) return {};
  const mode = failoverOf(draft);
  const original = readSpan(before.maxAge);
  const typed = () =>
    draft.maxAge.trim() === '' ? null : span('max_age_seconds', draft.maxAge, ...MAX_AGE_SECONDS);
  const age = mode === 'automatic' ? typed() : original;
  return {
    ...(mode !== failoverOf(before) && { failover: mode }),
    ...(age !== original && { max_age_seconds: age }),
  };
}
