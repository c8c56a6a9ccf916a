import { expect, test } from 'vitest';
import table from '../../../../../log-format/src/event/table.rs?raw';
import rules from '../../../../../projections/src/audit/action.rs?raw';
import type { AuditRecord } from '../../lib/dto';
import { audit as german } from '../../words/de/audit/audit';
import { describeRecord } from './describe';

test('German has words for every action that a host records', () => {
  const source = table + rules;
  const actions = [...source.matchAll(/"([a-z-]+\.[a-z-]+)"/g)].map(([, action = '']) => action);
  expect(actions.length).toBeGreaterThan(100);
  expect(actions.filter((action) => german.actions[action] === undefined)).toEqual([]);
});

test('a record names its targets, and keeps the sentence of the host without words for it', () => {
  const targets = [
    { type: 'vps', name: 'pbx1' },
    { type: 'task', name: '0a1b' },
  ];
  const record = {
    action: 'vps.move',
    sentence: 'It moves.',
    at: '2026-01-02T03:04:05Z',
    targets,
  } as AuditRecord;
  expect(describeRecord(record, german.actions)).toEqual({ text: 'Server umziehen: pbx1' });
  expect(describeRecord(record, {})).toEqual({ text: 'It moves.', lang: 'en' });
});
