import { expect, test } from 'vitest';
import { sampleAlert, sampleServer as server, sampleService as service } from '../../lib/samples';
import { concerns } from '../alerts/concerns';
import { failoverMark, fitting, statusOf, mainVerb, marksOf, stranded } from './health';

const recovery = {
  taken_at: '2026-01-02T02:00:00Z',
  host: { id: '2', name: 'host2' },
  site: null,
  copied_to: [],
  copied_to_sites: [],
  age_seconds: 40,
  goal_seconds: 600,
  late: false,
};

test('only a server that answers and has no trouble is green', () => {
  const trunks = [
    { registrar: 'sip.example.net', account: '', state: 'refused' as const, status: 403, since: '' },
  ];
  const services = [
    service(),
    service({ state: 'unknown' }),
    service({ state: 'silent' }),
    service({ blocked_addresses: 1 }),
    service({ trunks }),
  ];
  expect(services.map((service) => Object.values(statusOf(server({ service }), [])).join(' '))).toEqual([
    'answering',
    'running',
    'not_answering bad',
    'answering warn',
    'answering warn',
  ]);
  expect(statusOf(server({ state: 'paused' }), [])).toEqual({ state: 'paused', tone: 'bad' });
});

test('a pool marks only the servers in it', () => {
  const full = (id: string) => [sampleAlert('pool-nearly-full', 'pool', 'fast', { host: { id, name: '' } })];
  expect([marksOf(server(), full('1')), marksOf(server(), full('2'))]).toEqual([['pool'], []]);
});

test('of the alerts of its host, only those that explain its state concern a server', () => {
  const ofHost = (kind: string, id: string) => concerns(sampleAlert(kind, 'host', id), server());
  expect([ofHost('host-inactive', '1'), ofHost('host-inactive', '2'), ofHost('countries', '1')]).toEqual([
    true,
    false,
    false,
  ]);
});

test('the action of a row fits its state', () => {
  const servers = [
    server({ state: 'stopped', wanted: 'stopped' }),
    server({ state: 'failed' }),
    server({ state: 'not_answering' }),
    server({ state: 'unknown', recovery }),
    server({ state: 'unknown' }),
    server({ state: 'paused' }),
  ];
  expect(servers.map(mainVerb)).toEqual(['start', 'start', 'restart', 'takeOver', null, null]);
});

test('an action on a selection leaves out the servers that it does not fit', () => {
  const servers = [
    server({ id: 'on', recovery }),
    server({ id: 'off', state: 'stopped', wanted: 'stopped' }),
    server({ id: 'held', state: 'moving' }),
  ];
  expect(
    (['start', 'restart', 'takeOver'] as const).map((verb) => fitting(verb, servers).map(({ id }) => id)),
  ).toEqual([['off'], ['on'], ['on']]);
});

test('servers whose host does not report are grouped by it', () => {
  const servers = [
    server({ state: 'unknown' }),
    server(),
    server({ state: 'unknown' }),
    server({ state: 'unknown', host: recovery.host }),
  ];
  expect(stranded(servers).map(({ host, servers }) => [host.name, servers.length])).toEqual([
    ['host1', 2],
    ['host2', 1],
  ]);
});

test('a failover that is held says why', () => {
  const failover = { state: 'waiting', reason: null, detail: '', not_before: null } as const;
  const servers = [
    server(),
    server({ failover }),
    server({ failover: { ...failover, state: 'held', reason: 'too_old' } }),
  ];
  expect(servers.map(failoverMark)).toEqual([
    '',
    'Fails over when its lease ends',
    'Failover held: recovery point too old',
  ]);
});

test('a server that a site has taken over says so, and offers no start', () => {
  const away = server({ state: 'stopped', wanted: 'stopped', taken_over_by: 'offsite', recovery });
  expect([failoverMark(away), mainVerb(away), fitting('start', [away]), fitting('takeOver', [away])]).toEqual(
    ['runs at offsite', null, [], []],
  );
});

test('a server that fails or is off the network is red, and the side is named', () => {
  const failing = server({ service: service({ state: 'failing', failing: ['carrier', 'block'] }) });
  expect(statusOf(failing, [])).toEqual({ state: 'failing', tone: 'bad' });
  expect(marksOf(failing, [])).toEqual(['blocked', 'carrier']);
  expect(statusOf(server({ state: 'off_network' }), [])).toEqual({ state: 'off_network', tone: 'bad' });
});

test('a server is not green while accounts fail, or recent calls were bad or failed', () => {
  const fine = { calls: 9, failed: 0, bad: 0, mos: 4.4 };
  const changes = [
    { recent_calls: { ...fine, failed: 2 } },
    { failing_accounts: 1 },
    { recent_calls: { ...fine, bad: 1 } },
    { recent_calls: { ...fine, failed: 3 } },
  ];
  expect(changes.map((change) => statusOf(server({ service: service(change) }), []).tone)).toEqual([
    undefined,
    'warn',
    'warn',
    'warn',
  ]);
});
