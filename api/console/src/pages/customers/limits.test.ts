import { expect, test } from 'vitest';
import { changedLimits, typedLimits } from './limits';

const original = { processes: 2048, swap_bytes: 0, io_mbps: null, bandwidth_mbps: 100 };
const refuse = (field: string, text: string): never => {
  throw new Error(`${field}: ${text}`);
};

test('only changed limits are sent, and an emptied one is lifted', () => {
  const typed = typedLimits(original);
  expect(changedLimits(typed, original, refuse)).toEqual({});
  expect(changedLimits({ ...typed, swap_bytes: '1G', bandwidth_mbps: ' ' }, original, refuse)).toEqual({
    swap_bytes: 2 ** 30,
    bandwidth_mbps: null,
  });
  expect(() => changedLimits({ ...typed, io_mbps: 'fast' }, original, refuse)).toThrow(/^io_mbps: .*fast/);
});
