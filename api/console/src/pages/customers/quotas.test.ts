import { expect, test } from 'vitest';
import type { Quotas } from '../compute/dto';
import { changedQuotas, typedQuotas, type TypedQuotas } from './quotas';

const quota = {
  servers: 100,
  memory_bytes: 2 ** 34,
  cpus: 1500.5,
  disk_bytes: 2 ** 42,
  addresses: 128,
  users: 0,
  roles: 50,
};
const original: Quotas = {
  name: 'acme',
  id: 1,
  limits: { processes: null, swap_bytes: null, io_mbps: null, bandwidth_mbps: null },
  quota,
  used: quota,
  set: ['memory', 'cpus', 'users'],
  state: 'active',
  suspended_since: null,
  reason: null,
  contents: null,
  display_name: null,
  contact: null,
  note: null,
  health: {} as Quotas['health'],
};

function refuse(field: string, text: string): never {
  throw new Error(`${field}: ${text}`);
}

const changes = (typed: Partial<TypedQuotas>) =>
  changedQuotas({ ...typedQuotas(original), ...typed }, original, refuse);

test('the field of a quota that has its default is empty', () => {
  expect(typedQuotas(original)).toEqual({
    servers: '',
    memory_bytes: '16G',
    cpus: '1500.5',
    disk_bytes: '',
    addresses: '',
    users: '0',
    roles: '',
  });
  expect(changes({})).toEqual({});
});

test('an emptied field asks for the default, and 0 is a quota', () => {
  expect(changes({ memory_bytes: ' ', servers: '0', disk_bytes: '0', cpus: '2,25' })).toEqual({
    memory_bytes: null,
    servers: 0,
    disk_bytes: 0,
    cpus: 2.25,
  });
});

test('a wrong amount is refused at its field', () => {
  for (const [field, text] of Object.entries({
    servers: '-1',
    memory_bytes: '16',
    cpus: '1,000',
    roles: '1.5',
  }))
    expect(() => changes({ [field]: text })).toThrow(`${field}: “${text}”`);
});
