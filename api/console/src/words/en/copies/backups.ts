import { many } from '../counts';

export const backups = {
  datasets: 'Datasets',
  add: 'Add a dataset',
  datasetFirst: 'Add a dataset first',
  none: 'There is no dataset yet.',
  noneHelp: 'A dataset says in which pool or restic repository backups are kept, and for how long.',
  poolHint: 'Best on another host than the servers.',
  poolMissing: 'Choose the pool that gets the backups.',
  retention: 'Keeps',
  retentionHelp: 'How many backups of each server stay:',
  keepRecent: 'Keep all backups of two days',
  keepsRecent: 'All of 2 days',
  periods: { last: 'Newest', daily: 'Daily', weekly: 'Weekly', monthly: 'Monthly' },
  keeps: {
    last: (n: number) => `${n} newest`,
    daily: (n: number) => `${n} daily`,
    weekly: (n: number) => `${n} weekly`,
    monthly: (n: number) => `${n} monthly`,
  },
  checks: 'Restore tests',
  check: 'Run a restore test of each new backup',
  removeRepository: 'The repository and its backups stay. To open it again, you need its password.',
  keptIn: 'Kept in',
  notOpen: 'Not opened yet',
  verifiedAt: (time: string | null) =>
    time === null ? 'Its data is not verified yet' : `Last verified ${time}`,
  verify: 'Verify',
  keepsAll: 'All: pruned from outside the cluster',
  refusesRemoval: 'All: its server deletes nothing',
  stateAt: (time: string | null) =>
    `With the cluster’s state: ${time === null ? 'not backed up yet' : `last backed up ${time}`}`,
  removeHelp: (n: number) =>
    n === 0 ? 'It has no backups.' : `This removes ${many(n, 'backup', 'backups')} for good.`,
};
