import { expect, test } from 'vitest';
import { steadyOrder } from './order';

test('rows keep their places when the host sorts them differently', () => {
  const order = steadyOrder(String);
  const shown = (ids: string) => order([...ids]).join('');
  expect(['bcd', 'cdb', 'acdb', 'adb'].map(shown)).toEqual(['bcd', 'bcd', 'bcda', 'bda']);
});
