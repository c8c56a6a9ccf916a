import { expect, test } from 'vitest';
import { movedTo } from './redirects';

test.each([
  ['/vps/pbx1', '?part=calls', '/servers/pbx1?part=calls'],
  ['/partitions', '', '/customers'],
  ['/servers/vps', '', null],
  ['/vps2', '', null],
])('%s%s leads to %s', (path, search, to) => {
  expect(movedTo(path, search)).toBe(to);
});
