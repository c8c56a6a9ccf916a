/** Whether a server works, and the actions that fit its state. Pure. */

import { words } from '../../words';
import type { Alert } from '../../lib/dto';
import { concerns } from '../alerts/concerns';
import type { Vps } from '../compute/dto';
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

const DOWN: readonly Vps['state'][] = ['not_answering', 'off_network', 'paused', 'keeps_ending', 'failed'];

/** What can keep phones from working while the server runs. */
export function marksOf(vps: Vps, alerts: readonly Alert[]): Mark[] {
  const own = alerts.filter((alert) => concerns(alert, vps));
  const has = (kind: string) => own.some((alert) => alert.kind === kind);
  const { failing, blocked_addresses: blocked, trunks, recent_calls: recent } = vps.service;
  const isTrunkDown = trunks.some(({ state }) => state !== 'registered');
  const marks: (Mark | false)[] = [
    failing.includes('system') && 'system',
    ((blocked ?? 0) > 0 || failing.includes('block')) && 'blocked',
    isTrunkDown ? 'trunk' : failing.includes('carrier') && 'carrier',
    has('phones-gone') || has('phones-not-back') ? 'gone' : failing.includes('office') && 'office',
    vps.service.failing_accounts > 0 && 'accounts',
    Boolean(recent?.bad) && 'sound',
    hasManyFailed(recent) && 'calls',
    has('network-split') && 'split',
    has('certificate-expired') && 'certificate',
    has('server-disk-full') && 'disk',
    has('processes-at-limit') && 'processes',
    own.some(({ subject }) => subject.type === 'pool') && 'pool',
  ];
  return vps.wanted === 'running' ? marks.filter((mark) => mark !== false) : [];
}

/** `answering` without a tone is the only green: a process that runs proves nothing. */
export function lampOf(
  vps: Vps,
  alerts: readonly Alert[],
): { state: Vps['state'] | 'answering' | 'failing' | 'unreachable'; tone?: 'warn' | 'bad' } {
  if (vps.state === 'off_network' && vps.off_network === 'not_routed')
    return { state: 'unreachable', tone: 'bad' };
  if (DOWN.includes(vps.state)) return { state: vps.state, tone: 'bad' };
  if (vps.state !== 'running') return { state: vps.state };
  if (vps.unreachable) return { state: 'unreachable', tone: 'bad' };
  if (vps.service.state === 'silent') return { state: 'not_answering', tone: 'bad' };
  if (vps.service.state === 'failing') return { state: 'failing', tone: 'bad' };
  const state = vps.service.state === 'answering' ? 'answering' : 'running';
  return marksOf(vps, alerts).length > 0 ? { state, tone: 'warn' } : { state };
}

/** The site that has taken a server over, or what its automatic failover does while its host is down; empty otherwise. */
export function failoverMark({ failover, fence, taken_over_by: site }: Vps): string {
  if (site) return words.vps.runsAt(site);
  if (!failover) return '';
  if (failover.reason !== null) return words.vps.failoverHeld(words.vps.holds[failover.reason]);
  return fence === 'gateway' ? words.vps.failsOverIfSilent : words.vps.failsOver;
}

export function fits(verb: Verb, vps: Vps): boolean {
  if (vps.taken_over_by) return false;
  const isOn = vps.wanted === 'running' && vps.state !== 'failed';
  const fit = {
    start: !isOn,
    stop: vps.wanted === 'running',
    restart: isOn && vps.state !== 'unknown',
    takeOver: canBeTakenOver(vps),
  };
  return fit[verb];
}

/** The one action of a row. Null: no button mends it, and the server's page says why. */
export function mainVerb(vps: Vps): Verb | null {
  if (vps.state === 'unknown') return fits('takeOver', vps) ? 'takeOver' : null;
  if (['paused', 'keeps_ending', 'off_network'].includes(vps.state) || vps.taken_over_by) return null;
  if (vps.state === 'running' && vps.unreachable) return null;
  if (fits('start', vps)) return 'start';
  return vps.state === 'starting' ? 'stop' : 'restart';
}

/** Those of a selection to which an action applies now. */
export const fitting = (verb: Verb, servers: readonly Vps[]): Vps[] =>
  servers.filter((vps) => fits(verb, vps) && !isHeld(vps));

/** The servers whose host does not report, by host. */
export function stranded(servers: readonly Vps[]): { host: Vps['host']; servers: Vps[] }[] {
  const lost = servers.filter(({ state }) => state === 'unknown');
  const hosts = new Map(lost.map(({ host }) => [host.id, host]));
  return [...hosts.values()].map((host) => ({
    host,
    servers: lost.filter((vps) => vps.host.id === host.id),
  }));
}

/** People misdial, so it takes three failed calls, and a tenth of all. */
export const hasManyFailed = (recent: Vps['service']['recent_calls']): boolean =>
  recent !== null && recent.failed >= Math.max(3, recent.calls / 10);
