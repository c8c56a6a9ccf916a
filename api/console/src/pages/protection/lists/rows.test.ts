import { expect, test } from 'vitest';
import { sampleBlock } from '../../../lib/samples';
import { reduceRows, type Row } from './rows';

function row(network: string): Row {
  const since = '2026-01-02T02:30:00.000000Z';
  return {
    network,
    addresses: 1,
    note: '',
    by: 'ana',
    since,
    expires: null,
    source: 'manual',
    shadowed_by: null,
    log_index: 20,
  };
}

const ROWS = [row('203.0.113.8'), row('203.0.113.9')];

test('a removed entry keeps its place, and comes back when it is added again', () => {
  const data = { list: 'deny', network: '203.0.113.8', cause: 'manual', log_index: 21 } as const;
  const removed = reduceRows(ROWS, 'deny', { kind: 'delisted', data });
  expect(removed.map(({ gone }) => gone === true)).toEqual([true, false]);
  const denied = sampleBlock({ address: '203.0.113.8', rule: null, note: 'again', log_index: 22 });
  expect(reduceRows(removed, 'deny', { kind: 'denied', data: denied })[0]).toMatchObject({
    gone: false,
    note: 'again',
  });
});

test('events of the other list and of other networks change nothing', () => {
  const data = { list: 'deny', network: '203.0.113.8', cause: 'manual', log_index: 21 } as const;
  expect(reduceRows(ROWS, 'allow', { kind: 'delisted', data })).toBe(ROWS);
  expect(reduceRows(ROWS, 'deny', { kind: 'denied', data: sampleBlock({ address: '198.51.100.1' }) })).toBe(
    ROWS,
  );
});
