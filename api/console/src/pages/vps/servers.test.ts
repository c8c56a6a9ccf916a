import { expect, test } from 'vitest';
import type { Vps } from '../compute/dto';
import { matches, steadyOrder } from './servers';

test('rows keep their places when the host sorts them differently', () => {
  const order = steadyOrder();
  const shown = (ids: string) => order([...ids].map((id) => ({ id }))).map(({ id }) => id).join('');
  expect(['bcd', 'cdb', 'acdb', 'adb'].map(shown)).toEqual(['bcd', 'bcd', 'bcda', 'bda']);
});

test('a search needs all its words', () => {
  const vps = { name: 'pbx1', address: '10.1.0.5', mac: null, host: { name: 'host2' } } as Vps;
  expect(['', 'PBX host2', '10.1. running', 'pbx host1', 'null'].map((search) => matches(vps, 'running', search))).toEqual([true, true, true, false, false]);
});
