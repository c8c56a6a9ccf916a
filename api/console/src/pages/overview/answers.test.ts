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
  answers: { phones: 'yes', hosts: 'yes', backups: 'yes', alerts: 'yes' },
  health: HEALTH,
  hosts: [HOST],
  survives: true,
  backups: { ok: true, fresh: 3, outside: 3, proven: 3 },
  alerts: { ok: true, has_webhook: true },
  gaps: [],
};

const answers = (change: object, systems: Service[] = [], open: Alert[] = []) =>
  answersOf({ ...FINE, ...change } as unknown as Overview, systems, open);

function phones(health: object, ...systems: Service[]): string[] {
  return answers({ health: { ...HEALTH, ...health } }, systems)
    .filter(({ question }) => question === 'phones')
    .flatMap(({ troubles, facts }) => [...troubles, ...facts].map(([text]) => text));
}

test('each answer is that of the host, and has the list that proves it', () => {
  const all = answers({
    answers: { ...FINE.answers, hosts: 'no', alerts: 'unknown' },
    survives: false,
    hosts: [{ ...HOST, no_copy: 2 }],
    alerts: { ok: false, has_mail_server: true },
    gaps: [{ kind: 'mail_unproven' }],
  });
  expect(all.map(({ question, verdict }) => `${question} ${verdict[1]}`)).toEqual([
    'phones Yes',
    'hosts No',
    'backups Yes',
    'alerts Not known',
  ]);
  expect(all[1]?.troubles).toEqual([['2 servers have no replica', '/servers?only=no_copy']]);
});

test('messages that wait are a trouble, and lead to the outbox', () => {
  const last = answers({ alerts: { ok: false, has_mail_server: true, waiting: 34 } }).at(-1);
  const outbox = '/settings/notifications?part=outbox';
  expect(last?.troubles).toEqual([['34 messages wait for the mail server or the webhook', outbox]]);
  expect(last?.next).toEqual(['See the outbox', outbox]);
});

test('a blocked office is a trouble, although its server answers', () => {
  const [first] = answers({}, [], [{ kind: 'phones-blocked', subject: { id: 'v1' } } as Alert]);
  expect(first?.troubles).toEqual([['Some phones of 1 system are cut off', '/alerts']]);
});

test('servers that nobody has checked are not said to work', () => {
  expect(phones({ answering: 0, unknown: 3, phones: 0 })).toEqual(['3 not checked']);
});

test('a server that is down makes the phones a lower bound, and a stopped one does not count', () => {
  expect(phones({ answering: 1, down: 1, stopped: 1, unknown: 1 })).toEqual([
    '1 server is down',
    '1 of 2 servers answer',
    'At least 9 phones, 1 call now',
  ]);
});

test('external systems add their phones, and one that is silent is trouble', () => {
  expect(
    phones({}, service(), service({ state: 'silent', phones: null, at_least_phones: 6, calls: null })),
  ).toEqual(['1 of 2 external systems answer', '3 of 3 servers answer', 'At least 57 phones, 6 calls now']);
});
