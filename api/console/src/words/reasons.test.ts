import { expect, test } from 'vitest';
import type { Explanation } from '../lib/dto';
import { sampleAttack, sampleBlock } from '../lib/samples';
import { ip } from './de/protection/ip';
import { users } from './de/access/users';

const FREE: Partial<Explanation> = {
  decision: 'free',
  step: 'accept',
  mode: 'block',
  opened: null,
  allowed: null,
  server: null,
  blocks: [],
  attacks: [],
  notes: [],
  notes_total: 0,
};
const reason = (change: Partial<Explanation>) => ip.reason({ ...FREE, ...change } as Explanation);

test('German says why an address is not blocked, unless the host knows more', () => {
  expect(reason({})).toBe('Keine Sperre gilt, und kein Angriff ist bekannt.');
  expect(reason({ blocks: [5062, 5062, 5071].map((port) => sampleBlock({ port })) })).toBe(
    'Gesperrt sind nur ihre Ports 5062, 5071.',
  );
  expect(reason({ attacks: [sampleAttack({ sanction: 'block' })] })).toContain('Ihr letzter Angriff');
  expect(reason({ attacks: [sampleAttack({ sanction: 'observe' })] })).toBeNull();
});

test('German calls a country blocked only where packets are dropped', () => {
  const byCountry = { decision: 'denied', step: 'countries', country: 'AT' } as const;
  expect(reason(byCountry)).toBe('Gesperrt wegen ihres Landes (AT).');
  expect(reason({ ...byCountry, mode: 'watch' })).toBeNull();
});

test('German has the known steps of a decision about a right', () => {
  const values = {
    user: 'ana@example.net',
    role: 'viewer',
    action: 'sip.block',
    partition: 'acme',
    token: null,
    network: null,
  };
  expect(users.steps.not_in_partition?.(values)).toBe('ana@example.net gehört nicht zu acme.');
  expect(users.steps.partition_suspended?.(values)).toBe('Der Kunde acme ist ausgesetzt.');
  expect(users.steps.role_lacks?.(values)).toBe('Der Rolle viewer fehlt das Recht sip.block.');
});
