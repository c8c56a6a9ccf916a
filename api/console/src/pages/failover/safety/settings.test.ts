import { expect, test } from 'vitest';
import type { Dataset, Defaults } from '../../compute/dto';
import { CYCLES } from '../../copies/replication/draft';
import { readSpan } from '../../compute/spans';
import {
  choiceOf,
  REPLICATION_CYCLES,
  differences,
  factsOf,
  namesIn,
  summary,
  usableDatasets,
} from './settings';

const NEW: Defaults = {
  chosen: true,
  copy_every: '5m',
  failover: 'automatic',
  backup: null,
  prove_every: '30d',
};

test('only changed defaults are sent', () => {
  expect([
    differences(choiceOf(NEW), choiceOf(NEW)),
    differences(choiceOf(NEW), { ...choiceOf(NEW), backup: 'vault' }),
  ]).toEqual([{}, { backup: 'vault' }]);
});

test('defaults without copies promise no failover', () => {
  expect(
    [
      { ...NEW, copy_every: '24h', backup: 'vault' },
      { ...NEW, copy_every: 'off' },
    ].map(summary),
  ).toEqual([
    'replicated at once and then every 24 hours, automatic failover, backed up daily in vault',
    'not replicated, no dataset for backups',
  ]);
});

test('a server has the cycles of a job', () => {
  expect(REPLICATION_CYCLES.map((cycle) => (readSpan(cycle) ?? 0) / 60)).toEqual(CYCLES);
});

test('an open repository is proposed before a pool, and one that is not open yet is left out', () => {
  const datasets = [
    { name: 'pool', repository: null },
    { name: 'opening', repository: { open: false } },
    { name: 'cloud', repository: { open: true } },
  ];
  expect(usableDatasets(datasets as Dataset[])).toEqual(['cloud', 'pool']);
});

test('typed names are sorted, and count once', () => {
  expect([' b,a  b; ', ''].map(namesIn)).toEqual([['a', 'b'], []]);
});

test('a server shows what it gets, and which of it is its own setting', () => {
  const facts = factsOf(
    {
      copy_every: 'default',
      failover: 'manual',
      backup: 'off',
      apart_from: ['pbx2'],
      together_with: [],
      copied_every_minutes: 5,
      taken_over: 'manual',
      backed_up_in: [],
      backup_proven_at: null,
    },
    0,
  );
  expect(facts.map(([, value]) => value)).toEqual([
    'Every 5 minutes',
    'Manual (own setting)',
    'None (own setting)',
    '',
    'pbx2',
    '',
  ]);
});
