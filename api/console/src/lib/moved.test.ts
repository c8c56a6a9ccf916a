import { expect, test } from 'vitest';
import { movedTo } from './moved';

test.each([
  ['/', '?range=7d', '/dashboard?range=7d'],
  ['/', '?alerts=ended&ended=2', '/alerts?alerts=ended&ended=2'],
  ['/', '?at=5', null],
  ['/hosts', '?open=2&at=5', '/hosts/2?at=5'],
  ['/hosts', '?open=//example.net', '/hosts/%2F%2Fexample.net'],
  ['/hosts', '?open=', null],
  ['/servers/pbx1', '?part=calls', '/vps/pbx1?part=calls'],
  ['/customers', '', '/partitions'],
  ['/servers2', '', null],
])('%s%s leads to %s', (path, search, to) => {
  expect(movedTo(path, search)).toBe(to);
});
