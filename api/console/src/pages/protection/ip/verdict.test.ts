import { expect, test } from 'vitest';
import type { Explanation } from '../../../lib/dto';
import { sampleBlock } from '../../../lib/samples';
import { addressIn, decisive, remainingCause } from './verdict';

const UNTIL = '2026-01-02T03:30:00.000000Z';

function sampleExplanation(change: Partial<Explanation>): Explanation {
  return {
    decision: 'blocked',
    step: 'block',
    port: null,
    until: UNTIL,
    blocks: [],
    ...change,
  } as Explanation;
}

test('the block that decides is the one that ends with the verdict', () => {
  const whole = sampleBlock({ until: UNTIL });
  const port = sampleBlock({ until: UNTIL, port: 5062 });
  expect(decisive(sampleExplanation({ blocks: [port, sampleBlock({ until: null }), whole] }))).toBe(whole);
  expect(decisive(sampleExplanation({ port: 5062, blocks: [port] }))).toBe(port);
  expect(decisive(sampleExplanation({ decision: 'free', blocks: [port] }))).toBeNull();
});

test('an own denial can be lifted, that of a network around it cannot', () => {
  const network = sampleBlock({ address: '203.0.113.0/24', until: null });
  const permanent = sampleBlock({ until: null });
  const denied = { decision: 'denied', step: 'lists', until: null } as const;
  expect(remainingCause(sampleExplanation({ ...denied, blocks: [network] }))).toEqual({
    by: 'network',
    network: '203.0.113.0/24',
  });
  expect(remainingCause(sampleExplanation({ ...denied, blocks: [network, permanent] }))).toBeNull();
  expect(remainingCause(sampleExplanation({ step: 'countries' }))).toEqual({ by: 'countries' });
});

test('the address of a page is read from its path', () => {
  expect(addressIn('/ip/2001%3Adb8::1')).toBe('2001:db8::1');
  expect(addressIn('/ip/%zz')).toBe('%zz');
});
