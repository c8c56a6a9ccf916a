import { expect, test } from 'vitest';
import source from '../../../../../../projections/src/alerts/readiness_report.rs?raw';
import { safety as german } from '../../../words/de/failover/safety';
import type { Gap, HostReadiness, Readiness, Survival } from '../../compute/dto';
import {
  alertsInWords,
  backupsInWords,
  replicaCounts,
  fateInWords,
  remedyOf,
  describeGap,
  worstFirst,
} from './answer';

const gap = (kind: string, command = '', servers = ['pbx1']) =>
  ({ kind, servers, reason: 'a reason', command: `palisade ${command}` }) as Gap;
const fate = (fate: Survival['fate'], change: Partial<Survival> = {}) =>
  ({
    name: 'pbx1',
    fate,
    to: { id: '2', name: 'host2' },
    loss_seconds: 90,
    gap: null,
    ...change,
  }) as Survival;

test('every gap that a host can name has words in both languages, and a remedy', () => {
  const kinds = [...source.matchAll(/Self::\w+ => "(\w+)"/g)].map(([, kind = '']) => kind);
  expect(kinds.length).toBeGreaterThan(15);
  expect(Object.keys(german.gaps)).toEqual(kinds);
  for (const kind of kinds) {
    expect(describeGap(gap(kind)).headline, kind).not.toBe('a reason');
    expect(remedyOf(gap(kind, 'server set pbx1 --failover automatic')), kind).not.toBeNull();
  }
});

test('a gap of a newer host has its words and its command', () => {
  const unknown = gap('constructor', 'mend it');
  expect([describeGap(unknown), remedyOf(unknown)]).toEqual([
    { headline: 'a reason', advice: 'palisade mend it' },
    null,
  ]);
});

test('the command of the host decides between the defaults, the settings of servers, and a page', () => {
  expect(
    [
      gap('not_copied', 'readiness defaults --copy-every 5m --failover automatic'),
      gap('manual', 'server set NAME --failover automatic'),
      gap('backup_inside', 'readiness defaults --backup vault'),
      gap('not_backed_up', 'backup dataset add NAME --restic LOCATION'),
      gap('no_other_host', 'storage init --host HOST'),
      gap('no_other_host', 'cluster token add'),
      gap('no_room', 'cluster token add'),
      gap('old_copy', 'replication resume default_copies'),
      gap('not_backed_up', 'backup job resume nightly'),
    ].map(remedyOf),
  ).toEqual([
    { kind: 'defaults', text: 'Switch replication on', change: { copy_every: '5m', failover: 'automatic' } },
    { kind: 'settings', text: 'Switch failover on', change: { failover: 'automatic' } },
    { kind: 'defaults', text: 'Back up in vault', change: { backup: 'vault' } },
    { kind: 'link', text: 'Add a dataset', href: '/backups' },
    { kind: 'link', text: 'Add a pool', href: '/storage' },
    { kind: 'link', text: 'Add a host', href: '/hosts' },
    { kind: 'link', text: 'Add a host', href: '/hosts' },
    { kind: 'resume', text: 'Resume the job default_copies', job: 'default_copies' },
    { kind: 'resume', text: 'Resume the job nightly', job: 'nightly' },
  ]);
});

test('hosts with uncopied servers come first, and a server that needs no copy lacks none', () => {
  const host = (name: string, change: Partial<HostReadiness>) =>
    ({ name, no_copy: [], need_a_person: [], servers: [], ...change }) as HostReadiness;
  const hosts = [
    host('a', { servers: [fate('fails_over'), fate('no_copy')] }),
    host('b', { need_a_person: ['x', 'y'] }),
    host('c', { no_copy: ['z'], servers: [fate('no_copy', { gap: 'no_copy' })] }),
  ];
  expect(worstFirst(hosts).map(({ name }) => name)).toEqual(['c', 'b', 'a']);
  expect(replicaCounts({ hosts })).toEqual({ copied: 1, lacking: 1 });
});

test('backups that are fresh say how many are outside, also if none is', () => {
  const none = { ok: true, fresh: [], late: [], no_backup: [], outside: [], proofs: [] };
  expect(
    [none, { ...none, fresh: ['a', 'b'], no_backup: ['c'], proofs: [{ name: 'a', proven_at: null }] }].map(
      backupsInWords,
    ),
  ).toEqual([
    'No server needs one',
    '2 fresh, 1 server without one, 0 outside the cluster, 0 restore-tested',
  ]);
});

test('alerts name only the places that they are known to reach', () => {
  const alerts: Readiness['alerts'] = {
    ok: true,
    addresses: [...'abcd'].map((name) => `${name}@example.net`),
    has_mail_server: true,
    mail_accepted_at: '2026-01-02T03:04:05Z',
    has_webhook: false,
    webhook_accepted_at: null,
    waiting: 0,
  };
  expect([
    alertsInWords(alerts, []),
    alertsInWords(
      { ...alerts, has_webhook: true, webhook_accepted_at: '2026-01-02T03:00:00Z', mail_accepted_at: null },
      [],
    ),
    alertsInWords({ ...alerts, ok: false }, [{ kind: 'mail_unproven' }]),
    alertsInWords({ ...alerts, ok: false }, [{ kind: 'no_recipient' }]),
  ]).toEqual([
    'They go to a@example.net, b@example.net, c@example.net and 1 more',
    'They go to the webhook',
    'No message is known to have arrived',
    'They reach nobody',
  ]);
});

test('the fate of a server names both hosts and the loss', () => {
  expect(fateInWords(fate('fails_over'), 'host1')).toBe(
    'If host1 dies now, this server starts by itself on host2, and loses up to 1 min 30 s of writes.',
  );
  expect(fateInWords(fate('no_copy', { to: null, loss_seconds: null }), 'a\u202e')).toBe(
    'If a\\u202e dies now, this server is down: no other host has a replica to start.',
  );
});
