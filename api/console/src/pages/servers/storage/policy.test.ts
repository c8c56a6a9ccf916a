import { expect, test } from 'vitest';
import { changedPolicy, policyOf, customersOtherThan } from './policy';

const original = {
  give: '10.1.0.20-10.1.0.99',
  open_to: ['acme', 'bank'],
  offered_to: ['all'],
  reaches_console: true,
  reaches: 'hosts:9100, 192.168.1.0/24',
};

test('only what the user has changed is sent', () => {
  expect(changedPolicy(original, { ...original, open_to: ['bank', 'acme'] })).toEqual({});
  expect(changedPolicy(original, policyOf(null))).toEqual({
    give: '',
    open_to: [],
    offered_to: [],
    reaches_console: false,
    reaches: [],
  });
});

test('a network is opened only to partitions that do not reach it anyway', () => {
  const customers = ['acme', 'bank', 'system', 'bank'];
  expect([customersOtherThan('acme', customers), customersOtherThan('system', customers)]).toEqual([
    ['bank'],
    [],
  ]);
});
