/** What differs between two settings, in words. */

import type { Rule } from '../../lib/dto';
import { visible } from '../../lib/text';
import { words } from '../../words';
import { countryName } from './countries';
import { formatPorts, formatSpans } from './fields';
import { RULE_GROUPS, same, type Geo, type Settings } from './settings';

/** The parts of the page, by the name that the address bar has. */
export type Part = 'blocking' | 'rules' | 'countries' | 'preview';

export interface Change {
  part: Part;
  text: string;
}

/** More rules that change alike are counted, not named. */
const MOST_RULES = 3;
const MOST_NAMES = 4;

const list = new Intl.ListFormat(words.locale, { type: 'conjunction' });

export function changesBetween(was: Settings, now: Settings): Change[] {
  const { fields, instead } = words.firewall;
  const changes: Change[] = [];
  const add = (part: Part, name: string, text: string) => changes.push({ part, text: `${name}: ${text}` });
  const compare = (name: string, before: string, after: string) => {
    if (before !== after) add('blocking', name, instead(after, before));
  };
  compare(fields.mode, words.firewall.modes[was.mode].name, words.firewall.modes[now.mode].name);
  compare(fields.sipPorts, formatPorts(was.sip_ports), formatPorts(now.sip_ports));
  compare(
    fields.badRegistrations,
    String(was.bad_registrations_per_minute),
    String(now.bad_registrations_per_minute),
  );
  compare(fields.blockTime, formatSpans(was.block_seconds), formatSpans(now.block_seconds));
  compare(fields.threshold, threshold(was), threshold(now));
  compare(
    fields.scope,
    words.firewall.scopes[was.block_scope].name,
    words.firewall.scopes[now.block_scope].name,
  );
  if (!same(was.blocked_user_agents, now.blocked_user_agents)) {
    add('blocking', fields.userAgents, difference(was.blocked_user_agents, now.blocked_user_agents, visible));
  }
  compare(fields.quorum, String(was.feed_quorum), String(now.feed_quorum));
  compare(
    fields.webhook,
    visible(was.webhook) || words.firewall.none,
    visible(now.webhook) || words.firewall.none,
  );
  return [...changes, ...ruleChanges(was, now), ...geoChanges(was.geo, now.geo)];
}

function threshold({ block_threshold: threshold }: Settings): string {
  return threshold === 0 ? words.firewall.never : String(threshold);
}

function ruleChanges(was: Settings, now: Settings): Change[] {
  const alike = new Map<string, Rule[]>();
  for (const rule of Object.values(RULE_GROUPS).flat()) {
    if (was.rules[rule] === now.rules[rule]) continue;
    const text = words.firewall.instead(
      words.firewall.ruleModes[now.rules[rule]],
      words.firewall.ruleModes[was.rules[rule]],
    );
    alike.set(text, [...(alike.get(text) ?? []), rule]);
  }
  return [...alike].flatMap(([text, rules]) => {
    const names =
      rules.length > MOST_RULES
        ? [words.firewall.ruleCount(rules.length)]
        : rules.map((rule) => words.firewall.ruleNamed(words.rules[rule]));
    return names.map((name): Change => ({ part: 'rules', text: `${name}: ${text}` }));
  });
}

function geoChanges(was: Geo, now: Geo): Change[] {
  const alike = was.enabled === now.enabled && (!now.enabled || was.policy === now.policy);
  if (alike && (!now.enabled || same([...was.countries].sort(), [...now.countries].sort()))) return [];
  const text = alike ? difference(was.countries, now.countries, countryName) : geoText(now);
  return [{ part: 'countries', text: `${words.firewall.fields.countries}: ${text}` }];
}

/** Who gets through, as a phrase. */
export function geoText({ enabled, policy, countries }: Geo): string {
  if (!enabled) return words.firewall.policies.off.name;
  if (countries.length === 0) return words.firewall.noCountry;
  return words.firewall.countriesAre[policy](few(countries.map(countryName)));
}

function difference(was: readonly string[], now: readonly string[], show: (item: string) => string): string {
  const added = now.filter((item) => !was.includes(item)).map(show);
  const removed = was.filter((item) => !now.includes(item)).map(show);
  const parts = [
    added.length > 0 ? words.firewall.with(few(added)) : '',
    removed.length > 0 ? words.firewall.without(few(removed)) : '',
  ];
  return parts.filter((part) => part !== '').join(', ') || words.firewall.otherOrder;
}

function few(names: string[]): string {
  if (names.length <= MOST_NAMES + 1) return list.format(names);
  return list.format([...names.slice(0, MOST_NAMES), words.firewall.others(names.length - MOST_NAMES)]);
}
