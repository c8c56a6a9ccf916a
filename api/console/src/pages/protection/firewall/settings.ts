/** The firewall's settings: their type, their presets, and two people's changes to them. Pure. */

import type { components } from '$openapi';
import type { Rule } from '../../../lib/dto';

type Answer = components['schemas']['FirewallSettings'];
export type Geo = NonNullable<Answer['geo']>;
export type Ports = Answer['sip_ports'][number];
export type RuleMode = 'off' | 'observe' | 'stop-new' | 'enforce';
export type Preset = 'standard' | 'sipprot-compat';

/** The settings as `GET /settings/firewall` answers: nothing is missing. */
export interface Settings extends Omit<Required<Answer>, 'rules'> {
  rules: Record<Rule, RuleMode>;
}

type Values = Omit<Settings, 'version' | 'preset' | 'chosen'>;
type PresetValues = Omit<Values, 'mode' | 'sip_ports' | 'block_scope' | 'geo' | 'feed_quorum' | 'webhook'>;

/** The modes that a rule can have. */
export const modesOf = (rule: string): readonly RuleMode[] =>
  rule === 'account-fraud' ? ['off', 'observe', 'stop-new', 'enforce'] : ['off', 'observe', 'enforce'];

/** Lists each rule once, grouped by what it protects from. */
export const RULE_GROUPS = {
  passwords: [
    'bad-registrations',
    'slow-guessing',
    'very-slow-guessing',
    'account-under-attack',
    'distributed-guessing',
    'volume',
    'digest-leak',
  ],
  tools: ['blocked-user-agent', 'tool-fingerprint', 'decoy', 'uri-injection'],
  scans: ['enumeration', 'sweep', 'malformed', 'not-sip', 'tls-sessions'],
  calls: ['prefix-walk', 'toll-fraud', 'account-fraud'],
  load: ['request-rate', 'flood', 'reflection'],
  services: ['tftp', 'dns'],
} as const satisfies Record<string, readonly Rule[]>;

const RULES: readonly Rule[] = Object.values(RULE_GROUPS).flat();

function rules(modeOf: (rule: Rule) => RuleMode): Settings['rules'] {
  return Object.fromEntries(RULES.map((rule) => [rule, modeOf(rule)])) as Settings['rules'];
}

const QUIET: readonly Rule[] = ['not-sip', 'tls-sessions'];
const CLASSIC: readonly Rule[] = ['bad-registrations', 'blocked-user-agent', 'tftp', 'dns'];

const STANDARD: PresetValues = {
  bad_registrations_per_minute: 10,
  block_seconds: [3600, 14_400, 86_400],
  block_threshold: 3,
  blocked_user_agents: ['friendly-scanner', 'sipsak', 'Elite'],
  rules: { ...rules((rule) => (QUIET.includes(rule) ? 'observe' : 'enforce')), 'account-fraud': 'stop-new' },
};

/**
 * These repeat what the host sets for `PUT /settings/firewall/preset`, so that a preset can be
 * previewed and changed before it is saved.
 */
export const PRESETS: Record<Preset, PresetValues> = {
  standard: STANDARD,
  'sipprot-compat': {
    ...STANDARD,
    block_seconds: [3600],
    rules: {
      ...rules((rule) => (CLASSIC.includes(rule) ? 'enforce' : 'observe')),
      'account-fraud': 'stop-new',
    },
  },
};

export function presetOf(settings: Settings): Preset | null {
  const equals = (preset: Preset) => same({ ...settings, ...PRESETS[preset] }, settings);
  return (Object.keys(PRESETS) as Preset[]).find(equals) ?? null;
}

/** Whether two values mean the same; the order of an object's members is of no importance. */
export function same(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b;
  const left = a as Record<string, unknown>;
  const right = b as Record<string, unknown>;
  const names = Object.keys(left);
  return names.length === Object.keys(right).length && names.every((name) => same(left[name], right[name]));
}

/** Leaves out the members that a trial of countries adds, since they are no settings. */
function geoValues({ enabled, policy, countries }: Geo): Omit<Geo, 'confirm_until' | 'confirm_seconds'> {
  return { enabled, policy, countries: [...countries].sort() };
}

/** The part of the settings that people change. */
export function valuesOf({
  version: _version,
  preset: _preset,
  chosen: _chosen,
  ...values
}: Settings): Values {
  return { ...values, geo: geoValues(values.geo) };
}

/**
 * Applies the changes from `base` to `mine` on top of `theirs`, which others have saved meanwhile.
 */
export function rebase(base: Settings, mine: Settings, theirs: Settings): Settings {
  const merged: Settings = { ...theirs, rules: { ...theirs.rules } };
  const take = <Name extends keyof Values>(name: Name) => {
    if (!same(mine[name], base[name])) merged[name] = mine[name];
  };
  for (const name of [
    'sip_ports',
    'bad_registrations_per_minute',
    'block_seconds',
    'block_threshold',
    'mode',
    'block_scope',
    'feed_quorum',
    'webhook',
  ] as const)
    take(name);
  for (const rule of RULES) if (mine.rules[rule] !== base.rules[rule]) merged.rules[rule] = mine.rules[rule];
  merged.blocked_user_agents = union(
    base.blocked_user_agents,
    mine.blocked_user_agents,
    theirs.blocked_user_agents,
  );
  merged.geo = rebaseGeo(base.geo, mine.geo, theirs.geo);
  return merged;
}

function rebaseGeo(base: Geo, mine: Geo, theirs: Geo): Geo {
  if (same(geoValues(mine), geoValues(base))) return theirs;
  const comparable = mine.policy === base.policy && theirs.policy === base.policy;
  return {
    ...theirs,
    ...mine,
    countries: comparable ? union(base.countries, mine.countries, theirs.countries) : mine.countries,
  };
}

/** Returns `theirs` with the user's additions, and without the user's removals. */
function union(base: string[], mine: string[], theirs: string[]): string[] {
  const kept = theirs.filter((item) => mine.includes(item) || !base.includes(item));
  return [...kept, ...mine.filter((item) => !base.includes(item) && !theirs.includes(item))];
}
