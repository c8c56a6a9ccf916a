import { expect, test } from 'vitest';
import { sampleHost } from '../../../lib/samples';
import { daysSince, activityOf, joinCommand, outdated, search } from './hosts';

const SILENT = { status: 'inactive', unknown_since: '2026-01-02T02:50:00.000000Z' } as const;

test('a host that does not answer is not shown as blocking, nor one that is excluded', () => {
  expect(activityOf(sampleHost())).toBe('enforcing');
  expect(activityOf(sampleHost(SILENT))).toBe('silent');
  expect(
    activityOf({ ...sampleHost(), excluded: { since: '2026-01-02T02:50:00.000000Z', by: 'ana', note: '' } }),
  ).toBe('excluded');
  expect(
    activityOf({
      ...sampleHost(SILENT),
      excluded: { since: '2026-01-02T02:50:00.000000Z', by: 'ana', note: '' },
    }),
  ).toBe('silent');
});

test('hosts with an older version than the others are marked, silent ones are not', () => {
  const hosts = [
    sampleHost({ version: '0.10.0' }),
    sampleHost({ id: '2', version: '0.9.3' }),
    sampleHost({ id: '3', version: '0.1.0', ...SILENT }),
  ];
  expect([...outdated(hosts)]).toEqual(['2']);
});

test('hosts are found by name, address and version', () => {
  const hosts = [
    sampleHost({ name: 'proc1', address: '10.0.0.1:7100' }),
    sampleHost({ id: '2', name: 'edge', address: null }),
  ];
  expect(search(hosts, ' PROC').map(({ name }) => name)).toEqual(['proc1']);
  expect(search(hosts, '10.0.0.1').map(({ name }) => name)).toEqual(['proc1']);
});

test('the age of a database is in whole days', () => {
  expect(daysSince('2026-01-01T12:00:00Z', Date.parse('2026-01-04T11:00:00Z'))).toBe(2);
});

test('the command for a new host has the port of the others, and brackets around IPv6', () => {
  const host = { name: 'proc4', address: '10.0.0.4', device: 'eth0' };
  expect(joinCommand(host, '10.0.0.1:7200')).toBe(
    'palisade cluster join --via 10.0.0.1:7200 --name proc4 --address 10.0.0.4:7200 --device eth0',
  );
  expect(joinCommand({ ...host, address: '2001:db8::4' }, '[2001:db8::1]:7100')).toContain(
    '--address [2001:db8::4]:7100 ',
  );
});
