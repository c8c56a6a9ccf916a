/** Partitions, in English. */
import { many } from './counts';

export const partitions = {
  results: (n: number) => many(n, 'partition', 'partitions'),
  add: 'Add a partition',
  system: 'holds the hosts and the protection, and has no quotas',
  inUse: 'Move or remove its users first',
  invite: 'Add a user',
  inviteNamed: (name: string) => `Add a user to ${name}`,
  note: 'A partition separates one customer or team from the others: its users see nothing outside it. Users of all partitions are not counted here.',

  quotas: 'Quotas',
  quotasOf: (name: string) => `Quotas of ${name}`,
  quotasMore: 'An empty field means the default. Write sizes such as 16G. A quota below the present use removes nothing; it only stops growth.',
  amounts: { servers: 'Servers', memory_bytes: 'Memory', cpus: 'Processors', disk_bytes: 'Disk', addresses: 'IP addresses', users: 'Users', roles: 'Roles' },
  default: 'Default',
  uses: (amount: string) => `In use: ${amount}`,
  notCpus: (text: string) => `“${text}” is not a number of processors such as 8 or 1.5.`,
  nominal: 'A server without a limit of its own counts as one processor and 10\u00a0GiB of disk.',
  nominalMore: 'Once you set that quota, a new container gets this limit.',
};
