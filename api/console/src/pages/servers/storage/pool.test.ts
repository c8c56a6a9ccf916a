import { expect, test } from 'vitest';
import { Problem } from '../../../lib/problem';
import type { Pool } from '../../compute/dto';
import { freeName, placesFor, refusalOf } from './pool';

test('the proposed place always works, and ZFS has no usual one', () => {
  expect(['btrfs', 'zfs', 'qcow2'].map((kind) => placesFor(kind)[0])).toEqual(['loop', 'loop', 'usual']);
  expect(placesFor('zfs')).not.toContain('usual');
});

test('the proposed name is free', () => {
  const pools = [{ name: 'btrfs' }, { name: 'btrfs-2' }] as Pool[];
  expect([freeName({ pools }, 'btrfs'), freeName({ pools }, 'zfs')]).toEqual(['btrfs-3', 'zfs']);
});

test('a refusal names a choice of the form, and no option of the shell', () => {
  const cause = { code: 'not_btrfs', name: null, error: null };
  expect(refusalOf(new Problem(409, 'invalid', '', null, { cause }))).toEqual({
    field: 'path',
    text: expect.stringContaining('Choose a new file'),
  });
  expect(refusalOf(new Problem(409, 'already_exists', ''))?.field).toBe('name');
  expect(refusalOf(null)).toBeNull();
});
