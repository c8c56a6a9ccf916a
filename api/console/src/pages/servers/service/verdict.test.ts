import { expect, test } from 'vitest';
import {
  NOW,
  samplePhone as phone,
  sampleServer as server,
  sampleService as service,
} from '../../../lib/samples';
import { shownCheck } from './check';
import { blockedAddresses, copies, counts, flaws, trunkTroubles, whyUnknown } from './verdict';

test('an unknown count is never shown as 0', () => {
  const services = [
    service(),
    service({ phones: 0, addresses: 0, calls: 0 }),
    service({ calls: null }),
    service({ phones: null, calls: null }),
  ];
  expect(services.map(counts)).toEqual([
    '42 phones at 3 addresses, 5 calls.',
    '0 phones, 0 calls.',
    '42 phones at 3 addresses, calls unknown.',
    'Phones and calls are unknown.',
  ]);
});

test('what is unknown has its likely reason', () => {
  const unasked = service({ state: 'unknown' });
  const servers = [
    server(),
    server({ service: service({ phones: null }) }),
    server({ service: unasked }),
    server({ service: unasked, check: 'off' }),
    server({ service: unasked, nics: [] }),
  ];
  expect(servers.map(whyUnknown)).toEqual([
    '',
    ...[/TLS/, /not answered SIP/, /check is off/, /no network/].map((reason) =>
      expect.stringMatching(reason),
    ),
  ]);
});

test('a backup is called checked only after it has passed', () => {
  const at = '2026-01-02T02:41:00Z';
  const backupText = (passed: boolean | null) =>
    copies(server({ backup: { taken_at: at, checked_at: passed === null ? null : at, passed } }), NOW);
  expect([true, false, null].map(backupText)).toEqual([
    {
      text: expect.stringMatching(/^No recovery point on another host, backup passed a restore test at /),
      isBad: false,
    },
    { text: expect.stringContaining('failed its restore test'), isBad: true },
    { text: expect.stringContaining('no restore test'), isBad: false },
  ]);
});

test('a blocked address is named once, with its phones', () => {
  expect(
    blockedAddresses([phone({ blocked: true }), phone({ blocked: true }), phone({ address: '192.0.2.1' })]),
  ).toEqual([['203.0.113.7', 2]]);
});

test('the command of a check keeps its colons', () => {
  expect(['sip:5080', 'command:nc ::1 80', 'off'].map(shownCheck)).toEqual([
    'SIP on port 5080',
    'Command: nc ::1 80',
    'Off',
  ]);
});

test('a known part of the phones is a lower bound', () => {
  expect(counts(service({ phones: null, at_least_phones: 6, calls: null }))).toBe(
    'At least 6 phones, calls unknown.',
  );
});

test('a failing service names the side, and a block only once', () => {
  expect(flaws(service({ failing: ['carrier', 'block'], blocked_addresses: 1, unreachable_phones: 2 }))).toBe(
    'The fault is at a carrier. 1 address is blocked. 2 phones do not answer the system.',
  );
});

test('trunks at one carrier differ by their accounts', () => {
  const trunk = { registrar: 'sip.example', status: null, since: '' };
  const troubles = trunkTroubles([
    { ...trunk, account: '1', state: 'registered' },
    { ...trunk, account: '2', state: 'expired' },
    { ...trunk, account: '', state: 'refused', status: 403 },
  ]);
  expect(troubles.map(({ headline }) => headline)).toEqual([
    'The system no longer renews the trunk 2 at sip.example.',
    'The carrier sip.example refuses the trunk (SIP 403).',
  ]);
});
