/** What differs between two settings, in words. */

import type { Rule } from '../../../lib/dto';
import { safeText } from '../../../lib/text';
import { words } from '../../../words';
import { countryName } from './countries';
import { formatPorts, formatSpans } from './fields';
import { RULE_GROUPS, same, type Geo, type Settings } from './settings';

/** The parts of the page, by the name that the address bar has. */
export type Part = 'blocking' | 'rules' | 'countries' | 'preview';

export interface Change {
  part: Part;
  text: string;
}

/** If more rules than this change in the same way, they are counted instead of named. */
const MAX_RULES = 3;
const MAX_NAMES = 4;

const list = new Intl.ListFormat(words.locale, { type: 'conjunction' });

export function changesBetween(before: Settings, now: Settings): Change[] {
  const { fields, instead } = words.firewall;
  const changes: Change[] = [];
  const add = (part: Part, name: string, text: string) => changes.push({ part, text: `${name}: ${text}` });
  const compare = (name: string, before: string, after: string) => {
    if (before !== after) add('blocking', name, instead(after, before));
  };
  compare(fields.mode, words.firewall.modes[before.mode].name, words.firewall.modes[now.mode].name);
  compare(fields.sipPorts, formatPorts(before.sip_ports), formatPorts(now.sip_ports));
  compare(
    fields.badRegistrations,
    String(before.bad_registrations_per_minute),
    String(now.bad_registrations_per_minute),
  );
  compare(fields.blockTime, formatSpans(before.block_seconds), formatSpans(now.block_seconds));
  compare(fields.threshold, threshold(before), threshold(now));
  compare(
    fields.scope,
    words.firewall.scopes[before.block_scope].name,
    words.firewall.scopes[now.block_scope].name,
  );
  if (!same(before.blocked_user_agents, now.blocked_user_agents)) {
    add(
      'blocking',
      fields.userAgents,
      difference(before.blocked_user_agents, now.blocked_user_agents, safeText),
    );
  }
  compare(fields.quorum, String(before.feed_quorum), String(now.feed_quorum));
  compare(
    fields.webhook,
    safeText(before.webhook) || words.firewall.none,
    safeText(now.webhook) || words.firewall.none,
  );
  return [...changes, ...ruleChanges(before, now), ...geoChanges(before.geo, now.geo)];
}

function threshold({ block_threshold: threshold }: Settings): string {
  return threshold === 0 ? words.firewall.never : String(threshold);
}

function ruleChanges(before: Settings, now: Settings): Change[] {
  const alike = new Map<string, Rule[]>();
  for (const rule of Object.values(RULE_GROUPS).flat()) {
    if (before.rules[rule] === now.rules[rule]) continue;
    const text = words.firewall.instead(
      words.firewall.ruleModes[now.rules[rule]],
      words.firewall.ruleModes[before.rules[rule]],
    );
    alike.set(text, [...(alike.get(text) ?? []), rule]);
  }
  return [...alike].flatMap(([text, rules]) => {
    const names =
      rules.length > MAX_RULES
        ? [words.firewall.ruleCount(rules.length)]
        : rules.map((rule) => words.firewall.ruleNamed(words.rules[rule]));
    return names.map((name): Change => ({ part: 'rules', text: `${name}: ${text}` }));
  });
}

function geoChanges(before: Geo, now: Geo): Change[] {
  const alike = before.enabled === now.enabled && (!now.enabled || before.policy === now.policy);
  if (alike && (!now.enabled || same([...before.countries].sort(), [...now.countries].sort()))) return [];
  const text = alike ? difference(before.countries, now.countries, countryName) : geoText(now);
  return [{ part: 'countries', text: `${words.firewall.fields.countries}: ${text}` }];
}

/** Who gets through, as a phrase. */
export function geoText({ enabled, policy, countries }: Geo): string {
  if (!enabled) return words.firewall.policies.off.name;
  if (countries.length === 0) return words.firewall.noCountry;
  return words.firewall.countriesAre[policy](few(countries.map(countryName)));
}

function difference(
  before: readonly string[],
  now: readonly string[],
  show: (item: string) => string,
): string {
  const added = now.filter((item) => !before.includes(item)).map(show);
  const removed = before.filter((item) => !now.includes(item)).map(show);
  const parts = [
    added.length > 0 ? words.firewall.with(few(added)) : '',
    removed.length > 0 ? words.firewall.without(few(removed)) : '',
  ];
  return parts.filter((part) => part !== '').join(', ') || words.firewall.otherOrder;
}

function few(names: string[]): string {
  if (names.length <= MAX_NAMES + 1) return list.format(names);
  return list.format([...names.slice(0, MAX_NAMES), words.firewall.others(names.length - MAX_NAMES)]);
}
