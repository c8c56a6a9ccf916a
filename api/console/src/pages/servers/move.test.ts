import { expect, test } from 'vitest';
import type { Server } from '../compute/dto';
import { kindOfMove } from './move';

const local = { host: { name: 'h1' }, pool: 'main' } as Server;
const shared = { ...local, pool: 'ceph', shared_with: [] };

test('only a move that leaves both the host and the pool copies to another host', () => {
  expect(['', 'main', 'ceph'].map((pool) => kindOfMove(local, 'h2', pool))).toEqual(Array(3).fill('copied'));
  expect(['', 'ceph', 'main'].map((pool) => kindOfMove(shared, 'h2', pool))).toEqual([
    'shared',
    'shared',
    'copied',
  ]);
  expect([kindOfMove(local, 'h1', 'ceph'), kindOfMove(shared, 'h1', 'main')]).toEqual(['pool', 'pool']);
});
