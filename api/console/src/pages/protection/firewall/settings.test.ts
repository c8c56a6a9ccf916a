import { expect, test } from 'vitest';
import { changesBetween } from './changes';
import { isNetwork, networksIn } from './network';
import { PRESETS, presetOf, rebase, type Settings } from './settings';

const STANDARD: Settings = {
  ...PRESETS.standard,
  mode: 'block',
  sip_ports: [{ first: 5060, last: 5060 }],
  block_scope: 'signalling',
  geo: { enabled: true, policy: 'deny', countries: ['CN', 'RU'], confirm_until: null, confirm_seconds: null },
  feed_quorum: 1,
  webhook: '',
  preset: 'standard',
  chosen: true,
  version: 4,
};

test('my changes go on top of what others changed meanwhile', () => {
  const mine: Settings = {
    ...STANDARD,
    block_threshold: 5,
    blocked_user_agents: ['friendly-scanner', 'Elite', 'mine'],
    rules: { ...STANDARD.rules, sweep: 'off' },
    geo: { ...STANDARD.geo, countries: ['CN', 'RU', 'KP'] },
  };
  const theirs: Settings = {
    ...STANDARD,
    version: 5,
    block_threshold: 1,
    bad_registrations_per_minute: 3,
    blocked_user_agents: [...STANDARD.blocked_user_agents, 'theirs'],
    rules: { ...STANDARD.rules, decoy: 'observe' },
    geo: { ...STANDARD.geo, countries: ['CN'] },
  };
  const merged = rebase(STANDARD, mine, theirs);
  expect(merged).toMatchObject({ version: 5, block_threshold: 5, bad_registrations_per_minute: 3 });
  expect(merged.blocked_user_agents).toEqual(['friendly-scanner', 'Elite', 'theirs', 'mine']);
  expect(merged.geo.countries).toEqual(['CN', 'KP']);
  expect([merged.rules.sweep, merged.rules.decoy, merged.rules.dns]).toEqual(['off', 'observe', 'enforce']);
});

test('changes are told in words, and rules that change alike are counted', () => {
  const now: Settings = {
    ...STANDARD,
    ...PRESETS['sipprot-compat'],
    block_scope: 'everything',
    geo: { ...STANDARD.geo, countries: ['CN', 'PL'] },
  };
  expect(changesBetween(STANDARD, now).map(({ text }) => text)).toEqual([
    'Block time: 1 h instead of 1 h, 4 h, 1 d',
    'What a block closes: Everything instead of Signalling',
    '17 rules: Observed instead of Enforced',
    'Countries: with Poland, without Russia',
  ]);
  expect(
    changesBetween(STANDARD, { ...STANDARD, version: 9, geo: { ...STANDARD.geo, confirm_seconds: 3 } }),
  ).toEqual([]);
});

test('a preset is known by its values, whatever the mode and the ports', () => {
  const sip_ports = [{ first: 5080, last: 5080 }];
  expect(presetOf({ ...STANDARD, sip_ports, block_scope: 'everything' })).toBe('standard');
  expect(presetOf({ ...STANDARD, mode: 'watch' })).toBe('standard');
  expect(presetOf({ ...STANDARD, ...PRESETS['sipprot-compat'] })).toBe('sipprot-compat');
  expect(presetOf({ ...STANDARD, block_threshold: 4 })).toBeNull();
});

test('networks are checked as the lists do', () => {
  expect(['203.0.113.9', '203.0.113.0/24', '2001:db8::/32', '10.0.0.0/8'].every(isNetwork)).toBe(true);
  expect(
    ['10.0.0.0/7', '1.2.3.4/33', '1.2.3', '1.2.3.4/', '::/0', 'office', '1.2.3.4/8/8'].some(isNetwork),
  ).toBe(false);
  expect(networksIn(' 10.0.0.0/8,\n192.0.2.1 10.0.0.0/8 ')).toEqual(['10.0.0.0/8', '192.0.2.1']);
});
