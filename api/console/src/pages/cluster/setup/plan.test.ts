import { expect, test } from 'vitest';
import type { SetupFacts } from '../../../lib/dto';
import { allowed, deviceLine, stepsWith, suggestedPorts, UNANSWERED } from './plan';

const FACTS: SetupFacts = {
  caller: '203.0.113.9',
  caller_spared: false,
  devices: [
    { name: 'eth0', addresses: ['203.0.113.1'], watched: true, seen_on: [] },
    { name: 'vmbr0', addresses: [], watched: false, seen_on: [] },
    { name: 'eth1', addresses: [], watched: false, seen_on: ['vmbr0'] },
  ],
  listeners: [
    { port: 5080, protocol: 'udp', program: 'kamailio' },
    { port: 5060, protocol: 'udp', program: 'asterisk' },
    { port: 5061, protocol: 'tcp', program: 'asterisk' },
  ],
};

test('ports on which a telephone system listens are added to those that are watched', () => {
  expect(suggestedPorts([{ first: 5060, last: 5070 }], FACTS.listeners)).toEqual([
    { first: 5060, last: 5070 },
    { first: 5080, last: 5080 },
  ]);
});

test('the own address is allowed unless the user says no or it is spared already', () => {
  expect(allowed({ ...UNANSWERED, networks: '10.0.0.0/8\n203.0.113.9' }, FACTS)).toEqual([
    '203.0.113.9',
    '10.0.0.0/8',
  ]);
  expect(allowed({ ...UNANSWERED, self: false }, FACTS)).toEqual([]);
  expect(allowed(UNANSWERED, { ...FACTS, caller_spared: true })).toEqual([]);
  expect(allowed(UNANSWERED, null)).toEqual([]);
});

test('devices are asked about only if the host names some', () => {
  expect(deviceLine(FACTS.devices)).toBe('devices = ["eth0", "vmbr0"]');
  expect(stepsWith(null, () => true)).not.toContain('devices');
  expect(stepsWith(FACTS, () => true)).toContain('devices');
});

test('storage, mail, backups and copies follow the protection, for a user who may set them up', () => {
  expect(stepsWith(null, () => true).slice(-6)).toEqual([
    'summary',
    'storage',
    'mail',
    'backups',
    'copies',
    'done',
  ]);
  expect(
    stepsWith(null, (privilege) => ['host.read', 'sip.read', 'mail.edit'].includes(privilege)).slice(-3),
  ).toEqual(['summary', 'mail', 'done']);
});
