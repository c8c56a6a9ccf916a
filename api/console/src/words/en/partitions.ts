/** Partitions, in English. */
import { many } from './counts';

export const partitions = {
  results: (n: number) => many(n, 'partition', 'partitions'),
  add: 'Add a partition',
  system: 'holds the hosts and the protection',
  inUse: 'Move or remove its users first',
  invite: 'Add a user',
  inviteNamed: (name: string) => `Add a user to ${name}`,
  note: 'A partition separates one customer or team from the others: its users see nothing outside it. Users of all partitions are not counted here.',
};
