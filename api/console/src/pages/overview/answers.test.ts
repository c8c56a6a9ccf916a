import { expect, test } from 'vitest';
import type { Alert, Service } from '../../lib/dto';
import { sampleService as service } from '../../lib/samples';
import { answersOf, type Overview } from './answers';

const HEALTH = {
  servers: 3,
  answering: 3,
  down: 0,
  failing: 0,
  stopped: 0,
  phones: 9,
  calls: 1,
  unknown: 0,
  bad_calls: 0,
};
const HOST = { keeps_majority: true, fail_over: 3, need_a_person: 0, no_copy: 0, loss_seconds: 0 };
const FINE = {
  health: HEALTH,
  hosts: [HOST],
  survives: true,
  backups: { ok: true, fresh: 3, outside: 3, proven: 3 },
  alerts: { ok: true, has_webhook: true },
  gaps: [],
  defaults: { chosen: true },
};

const answers = (change: object, systems: Service[] = [], open: Alert[] = []) =>
  answersOf({ ...FINE, ...change } as unknown as Overview, systems, open);

function phones(health: object, ...systems: Service[]): string[] {
  return answers({ health: { ...HEALTH, ...health } }, systems)
    .filter(({ question }) => question === 'phones')
    .flatMap(({ verdict, troubles, facts }) => [
      verdict[1],
      ...[...troubles, ...facts].map(([text]) => text),
    ]);
}

test('trouble comes first, with the list that proves it', () => {
  const all = answers({
    survives: false,
    hosts: [{ ...HOST, no_copy: 2 }],
    alerts: { ok: false, has_mail_server: true },
    gaps: [{ kind: 'mail_unproven' }],
  });
  expect(all.map(({ question, verdict }) => `${question} ${verdict[1]}`)).toEqual([
    'hosts No',
    'alerts Not known',
    'phones Yes',
    'backups Yes',
  ]);
  expect(all[0]?.troubles).toEqual([['2 servers have no copy', '/vps?only=no_copy']]);
});

test('a blocked office spoils the answer, although its server answers', () => {
  const [first] = answers({}, [], [{ kind: 'phones-blocked', subject: { id: 'v1' } } as Alert]);
  expect(first?.verdict).toEqual(['warn', 'Not all']);
});

test('servers that nobody has checked are not said to work', () => {
  expect(phones({ answering: 0, unknown: 3, phones: 0 })).toEqual(['Not known', '3 not checked']);
});

test('a server that is down makes the phones a lower bound, and a stopped one does not count', () => {
  expect(phones({ answering: 1, down: 1, stopped: 1, unknown: 1 })).toEqual([
    'Not all',
    '1 server is down',
    '1 of 2 servers answer',
    'At least 9 phones, 1 call now',
  ]);
});

test('external systems add their phones, and one that is silent is trouble', () => {
  expect(
    phones({}, service(), service({ state: 'silent', phones: null, at_least_phones: 6, calls: null })),
  ).toEqual([
    'Not all',
    '1 of 2 external systems answer',
    '3 of 3 servers answer',
    'At least 57 phones, 6 calls now',
  ]);
});
