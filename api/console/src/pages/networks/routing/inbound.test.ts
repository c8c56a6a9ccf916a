import { expect, test } from 'vitest';
import { changeOf, draftOf } from './inbound';

test('a rule that is saved unchanged asks for what it has', () => {
  for (const from of [['everybody'], ['198.51.100.0/24', '2001:db8::/48', 'phones']]) {
    const change = changeOf(draftOf({ ports: '443/tcp', from }), true);
    expect(change).toEqual({ forget: ['443/tcp'], open: ['443/tcp'], from });
  }
  expect(changeOf(draftOf({ ports: '23', from: [] }), true)).toEqual({ close: ['23'] });
});

test('a new rule keeps the sources that its ports have, and an empty form names no source', () => {
  const change = changeOf({ ports: '22, 8000 - 8099', who: 'named', networks: ' ', phones: false }, false);
  expect(change).toEqual({ forget: [], open: ['22', '8000-8099'], from: [] });
});
