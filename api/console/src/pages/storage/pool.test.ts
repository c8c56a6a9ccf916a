import { expect, test } from 'vitest';
import type { Pool } from '../compute/dto';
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
  expect(refusalOf('/srv is not on btrfs; for a pool in a file, add `--loop 8G`')).toEqual({
    field: 'path',
    text: expect.stringContaining('Choose a new file'),
  });
  expect(refusalOf(undefined)).toBeNull();
});
