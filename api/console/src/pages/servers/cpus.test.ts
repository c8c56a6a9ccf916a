import { expect, test } from 'vitest';
import { readCpus, shownCpus, writeCpus } from './cpus';

test('a container takes hundredths, with a point or a comma', () => {
  expect(['', '0', ' 2 ', '1,5', '.07', '0.01', '1024'].map((text) => readCpus(text, 'lxc'))).toEqual([
    0, 0, 2, 1.5, 0.07, 0.01, 1024,
  ]);
  for (const text of ['.', '-1', '0.001', '1,000', '1024.01', '1e2', '1,2,3', 'two'])
    expect(readCpus(text, 'lxc'), text).toBeNull();
  for (const cpus of [0.07, 1.25, 1024]) expect(readCpus(writeCpus(cpus), 'lxc')).toBe(cpus);
});

test('a machine takes whole numbers up to 255', () => {
  expect(['', '2,0', '255', '256', '1.5'].map((text) => readCpus(text, 'qemu'))).toEqual([
    0,
    2,
    255,
    null,
    null,
  ]);
});

test('without a limit, a container has all processors and a machine has one', () => {
  expect([null, 0.25].map((cpus) => shownCpus({ cpus, engine: 'lxc' }))).toEqual([
    'No limit',
    'At most 0.25',
  ]);
  expect([null, 4].map((cpus) => shownCpus({ cpus, engine: 'qemu' }))).toEqual(['1', '4']);
});
