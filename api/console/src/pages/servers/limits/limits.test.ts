import { expect, test } from 'vitest';
import {
  changedLimits,
  defaultLimits,
  limitsOf,
  shownLimit,
  typedLimits,
  type Limits,
  type Terms,
  type TypedLimits,
} from './limits';

const GIB = 2 ** 30;
const original: Limits = {
  disk_bytes: 10 * GIB,
  processes: 2048,
  swap_bytes: 0,
  io_mbps: 50,
  bandwidth_mbps: null,
};

function refuse(field: string, text: string): never {
  throw new Error(`${field}: ${text}`);
}

function changes(typed: Partial<TypedLimits>, terms: Partial<Terms> = {}) {
  const all: Terms = { engine: 'lxc', memoryBytes: GIB, original, mayLoosen: true, ...terms };
  return changedLimits({ ...typedLimits(all.original), ...typed }, all, refuse);
}

test('only changed limits are sent', () => {
  expect([
    changes({}),
    changes({}, { original: null }),
    changes({}, { original: defaultLimits(GIB + 1) }),
  ]).toEqual([{}, {}, {}]);
  expect(changes({ disk_bytes: '1,5g', bandwidth_mbps: ' 100 ' })).toEqual({
    disk_bytes: 1.5 * GIB,
    bandwidth_mbps: 100,
  });
});

test('an empty field asks for the default, and a swap of 0 for none', () => {
  expect(changes({ disk_bytes: '', processes: '', swap_bytes: '', io_mbps: '0' })).toEqual({
    disk_bytes: 0,
    processes: 0,
    swap_bytes: null,
    io_mbps: 0,
  });
  expect(changes({ swap_bytes: '0' }, { original: null })).toEqual({ swap_bytes: 0 });
});

test('a wrong value is refused at its field', () => {
  expect(() => changes({ disk_bytes: '10' })).toThrow('disk_bytes: “10” is not a size');
  expect(() => changes({ processes: '31' })).toThrow('processes: “31” is not a number from 32');
  expect(() => changes({ io_mbps: '1.5' })).toThrow('io_mbps:');
});

test('a customer lowers any limit, and raises only that of the disk', () => {
  const customer = { mayLoosen: false };
  expect(changes({ disk_bytes: '20G', processes: '1024', bandwidth_mbps: '10' }, customer)).toEqual({
    disk_bytes: 20 * GIB,
    processes: 1024,
    bandwidth_mbps: 10,
  });
  expect(() => changes({ io_mbps: '51' }, customer)).toThrow(
    'io_mbps: Disk I/O: only the provider can allow more than 50\u00a0MB/s.',
  );
  for (const field of ['processes', 'swap_bytes', 'io_mbps'])
    expect(() => changes({ [field]: '' }, customer)).toThrow(`${field}:`);
});

test('a new server of a customer stays within the defaults', () => {
  const customer = { mayLoosen: false, original: null };
  expect(changes({ processes: '4096', swap_bytes: '512M' }, customer)).toEqual({
    processes: 4096,
    swap_bytes: GIB / 2,
  });
  expect(() => changes({ processes: '4097' }, customer)).toThrow('more than 4,096');
  expect(() => changes({ swap_bytes: '513M' }, customer)).toThrow('more than 512\u00a0MiB');
});

test('a virtual machine has only the limits that work from outside', () => {
  expect(
    changes({ disk_bytes: '1G', processes: 'x', io_mbps: '5' }, { engine: 'qemu', original: null }),
  ).toEqual({
    disk_bytes: 2 ** 30,
    io_mbps: 5,
  });
  expect(
    limitsOf('qemu')
      .slice(1)
      .map((limit) => shownLimit(limit, original[limit])),
  ).toEqual(['50\u00a0MB/s', 'No limit']);
});
