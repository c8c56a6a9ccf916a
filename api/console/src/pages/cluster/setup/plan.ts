/** Turns the answers of the first run into settings. Pure. */

import type { Privilege, SetupFacts } from '../../../lib/dto';
import { networksIn } from '../../protection/firewall/network';
import type { Ports, Settings } from '../../protection/firewall/settings';

export const STEPS = [
  'phones',
  'devices',
  'own',
  'mode',
  'summary',
  'storage',
  'mail',
  'backups',
  'copies',
  'done',
] as const;
export type Step = (typeof STEPS)[number];

/** The steps after the protection is applied. Each takes effect at once, and may be skipped. */
export type FurtherStep = Extract<Step, 'storage' | 'mail' | 'backups' | 'copies'>;

export const isFurther = (step: Step): step is FurtherStep =>
  step === 'storage' || step === 'mail' || step === 'backups' || step === 'copies';

export interface Answers {
  /** Null means the suggested ports. */
  ports: Ports[] | null;
  /** Whether the user's own address is always allowed. */
  self: boolean;
  /** The user's own networks, as typed. */
  networks: string;
  /** Null keeps the present mode. */
  mode: Settings['mode'] | null;
}

export const UNANSWERED: Answers = { ports: null, self: true, networks: '', mode: null };

/**
 * The ports that are watched now, and those on which a program listens. SIP over TLS and WebSocket
 * has ports of its own.
 */
export function suggestedPorts(watched: readonly Ports[], listeners: SetupFacts['listeners']): Ports[] {
  const covers = (port: number) => watched.some(({ first, last }) => first <= port && port <= last);
  const listening = new Set(
    listeners.filter(({ protocol, port }) => protocol === 'udp' && !covers(port)).map(({ port }) => port),
  );
  return [...watched, ...[...listening].sort((a, b) => a - b).map((port) => ({ first: port, last: port }))];
}

/** What goes on the allowlist. */
export function allowed({ self, networks }: Answers, facts: SetupFacts | null): string[] {
  const callerAddresses =
    self && facts !== null && facts.caller !== null && !facts.caller_spared ? [facts.caller] : [];
  return [...new Set([...callerAddresses, ...networksIn(networks)])];
}

/**
 * The line of `palisade.toml` that watches every device. A bridge shows the packets of its ports,
 * so these are left out.
 */
export function deviceLine(devices: SetupFacts['devices']): string {
  return `devices = [${devices
    .filter(({ seen_on }) => seen_on.length === 0)
    .map(({ name }) => JSON.stringify(name))
    .join(', ')}]`;
}

/**
 * A host that does not say what it found has no devices to ask about. A further step is left out if
 * the user may not do it.
 */
export function stepsWith(facts: SetupFacts | null, may: (privilege: Privilege) => boolean): Step[] {
  const needs: Partial<Record<Step, Privilege[]>> = {
    storage: ['host.read', 'vps.read', 'storage.edit'],
    mail: ['host.read', 'sip.read', 'mail.edit'],
    backups: ['host.read', 'vps.read', 'replication.edit'],
    copies: ['host.read', 'vps.read', 'replication.edit'],
  };
  return STEPS.filter((step) =>
    step === 'devices' ? facts !== null && facts.devices.length > 0 : (needs[step] ?? []).every(may),
  );
}
