/** Whether a server works, and the actions that fit its state. Pure. */

import { words } from '../../words';
import type { Alert } from '../../lib/dto';
import { concerns } from '../alerts/concerns';
import type { Server } from '../compute/dto';
import { canBeTakenOver } from '../compute/readiness';
import { isHeld } from './servers';

export type Mark =
  | 'blocked'
  | 'trunk'
  | 'gone'
  | 'pool'
  | 'system'
  | 'carrier'
  | 'office'
  | 'disk'
  | 'processes'
  | 'split'
  | 'certificate'
  | 'accounts'
  | 'sound'
  | 'calls';
export type Verb = 'start' | 'stop' | 'restart' | 'takeOver';

const DOWN: readonly Server['state'][] = ['not_answering', 'off_network', 'paused', 'keeps_ending', 'failed'];

/** What can keep phones from working while the server runs. */
export function marksOf(server: Server, alerts: readonly Alert[]): Mark[] {
  const serverAlerts = alerts.filter((alert) => concerns(alert, server));
  const has = (kind: string) => serverAlerts.some((alert) => alert.kind === kind);
  const { failing, blocked_addresses: blocked, trunks, recent_calls: recent } = server.service;
  const isTrunkDown = trunks.some(({ state }) => state !== 'registered');
  const marks: (Mark | false)[] = [
    failing.includes('system') && 'system',
    ((blocked ?? 0) > 0 || failing.includes('block')) && 'blocked',
    isTrunkDown ? 'trunk' : failing.includes('carrier') && 'carrier',
    has('phones-gone') || has('phones-not-back') ? 'gone' : failing.includes('office') && 'office',
    server.service.failing_accounts > 0 && 'accounts',
    Boolean(recent?.bad) && 'sound',
    hasManyFailed(recent) && 'calls',
    has('network-split') && 'split',
    has('certificate-expired') && 'certificate',
    has('server-disk-full') && 'disk',
    has('processes-at-limit') && 'processes',
    serverAlerts.some(({ subject }) => subject.type === 'pool') && 'pool',
  ];
  return server.wanted === 'running' ? marks.filter((mark) => mark !== false) : [];
}

/** Only `answering` without a tone is green, since a running process proves nothing. */
export function statusOf(
  server: Server,
  alerts: readonly Alert[],
): { state: Server['state'] | 'answering' | 'failing' | 'unreachable'; tone?: 'warn' | 'bad' } {
  if (server.state === 'off_network' && server.off_network === 'not_routed')
    return { state: 'unreachable', tone: 'bad' };
  if (DOWN.includes(server.state)) return { state: server.state, tone: 'bad' };
  if (server.state !== 'running') return { state: server.state };
  if (server.unreachable) return { state: 'unreachable', tone: 'bad' };
  if (server.service.state === 'silent') return { state: 'not_answering', tone: 'bad' };
  if (server.service.state === 'failing') return { state: 'failing', tone: 'bad' };
  const state = server.service.state === 'answering' ? 'answering' : 'running';
  return marksOf(server, alerts).length > 0 ? { state, tone: 'warn' } : { state };
}

/**
 * The site that has taken a server over, or what its automatic failover does while its host is
 * down; empty otherwise.
 */
export function failoverMark({ failover, fence, taken_over_by: site }: Server): string {
  if (site) return words.servers.runsAt(site);
  if (!failover) return '';
  if (failover.reason !== null) return words.servers.failoverHeld(words.servers.holds[failover.reason]);
  return fence === 'gateway' ? words.servers.failsOverIfSilent : words.servers.failsOver;
}

export function fits(verb: Verb, server: Server): boolean {
  if (server.taken_over_by) return false;
  const isOn = server.wanted === 'running' && server.state !== 'failed';
  const fit = {
    start: !isOn,
    stop: server.wanted === 'running',
    restart: isOn && server.state !== 'unknown',
    takeOver: canBeTakenOver(server),
  };
  return fit[verb];
}

/**
 * The main action of a row. It is null if no button would help, and the server's page then says
 * why.
 */
export function mainVerb(server: Server): Verb | null {
  if (server.state === 'unknown') return fits('takeOver', server) ? 'takeOver' : null;
  if (['paused', 'keeps_ending', 'off_network'].includes(server.state) || server.taken_over_by) return null;
  if (server.state === 'running' && server.unreachable) return null;
  if (fits('start', server)) return 'start';
  return server.state === 'starting' ? 'stop' : 'restart';
}

/** Those of a selection to which an action applies now. */
export const fitting = (verb: Verb, servers: readonly Server[]): Server[] =>
  servers.filter((server) => fits(verb, server) && !isHeld(server));

/** The servers whose host does not report, by host. */
export function stranded(servers: readonly Server[]): { host: Server['host']; servers: Server[] }[] {
  const lost = servers.filter(({ state }) => state === 'unknown');
  const hosts = new Map(lost.map(({ host }) => [host.id, host]));
  return [...hosts.values()].map((host) => ({
    host,
    servers: lost.filter((server) => server.host.id === host.id),
  }));
}

/** People misdial, so it takes three failed calls, and a tenth of all. */
export const hasManyFailed = (recent: Server['service']['recent_calls']): boolean =>
  recent !== null && recent.failed >= Math.max(3, recent.calls / 10);
