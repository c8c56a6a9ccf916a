import { expect, test } from 'vitest';
import { readPorts } from './ports';

test('ports are one port or a rising range', () => {
  expect([' 5060 ', '1 – 65535', '80-80'].map(readPorts)).toEqual(['5060', '1-65535', '80']);
  for (const text of ['', '0', '65536', '20-10', '10-', '1,2', 'sip']) expect(readPorts(text)).toBeNull();
});
