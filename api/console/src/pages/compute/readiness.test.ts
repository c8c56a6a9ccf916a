import { expect, test } from 'vitest';
import type { HostStorage, Lack, Pool } from './dto';
import { canReceive, lackOf, virtualizationWarning } from './readiness';

const pool = (kind: Pool['kind']): Pool => ({
  name: kind,
  kind,
  location: '',
  total_bytes: null,
  free_bytes: null,
  nearly_full: false,
  missing: null,
});
const host = (pools: Pool[], more: Partial<HostStorage> = {}): HostStorage => ({
  host: { id: '1', name: 'proc1' },
  active: true,
  missing: null,
  virtualization: 'software_kvm(kvm_pvm)',
  virtualization_code: 'software_kvm',
  virtualization_warning: null,
  engines: ['lxc', 'qemu'].map((name) => ({ name, missing: null })),
  stores: [],
  pools,
  servers: 0,
  ...more,
});

test('a lack is worded, and only further facts stay in English', () => {
  const lackFor = (cause: Lack['cause']) => lackOf({ what: 'something new', remedy: '', cause });
  expect(lackFor({ code: 'not_installed', name: 'lxc-start', error: null })).toEqual({
    text: 'lxc-start is not installed.',
    detail: '',
  });
  expect(lackFor({ code: 'pool_closed', name: 'fast', error: 'bad superblock' })).toEqual({
    text: 'The pool fast does not open.',
    detail: 'bad superblock',
  });
  expect(lackFor(null)).toEqual({ text: '', detail: 'something new' });
});

test('the warning about virtualization shows no code', () => {
  expect(virtualizationWarning(host([]))).toMatch(/on host proc1, .* in software only\.$/);
  expect(virtualizationWarning(host([], { virtualization_code: 'active' }))).toBe('');
});

test('a server moves only to a host that answers, can run it, and has its kind of pool', () => {
  const container = { engine: 'lxc', pool: 'btrfs', allow_emulation: false } as const;
  const targets = [
    host([pool('btrfs')]),
    host([pool('zfs')]),
    host([pool('btrfs')], { active: false }),
    host([pool('btrfs')], { engines: [] }),
  ];
  expect(targets.map((target) => canReceive(target, container, targets[0]))).toEqual([
    true,
    false,
    false,
    false,
  ]);
  const machine = (allow_emulation: boolean) =>
    canReceive(host([pool('qcow2')]), { engine: 'qemu', pool: 'qcow2', allow_emulation }, undefined);
  expect([machine(false), machine(true)]).toEqual([false, true]);
});
