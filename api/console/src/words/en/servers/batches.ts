import { count, many } from '../counts';

const title = (verb: string) => (n: number) => `${verb} ${many(n, 'server', 'servers')}`;

export const batches = {
  selectAll: (n: number) => `Select all ${count.format(n)} that match`,
  fitsNone: 'This fits none of the selected servers',
  buttons: {
    start: 'Start',
    stop: 'Stop',
    restart: 'Restart',
    move: 'Move',
    replicate: 'Replicate now',
    backup: 'Back up now',
    update: 'Update',
    takeOver: 'Take over',
  },
  titles: {
    start: title('Start'),
    stop: title('Stop'),
    restart: title('Restart'),
    move: title('Move'),
    replicate: title('Replicate'),
    backup: title('Back up'),
    update: title('Update'),
  },
  effects: {
    start: 'The cluster starts them, a few at a time.',
    stop: 'Their calls end, and their phones cannot register until they start again.',
    restart: 'They restart a few at a time, and their calls end.',
    move: 'They move a few at a time. Each stops briefly, and keeps its data and its addresses.',
    replicate: 'Each is replicated as its settings or its jobs say. Calls go on.',
    backup: 'Each is backed up as its settings or its jobs say. Calls go on.',
    update:
      'Each server waits for a moment without a call, gets a snapshot, and runs the command. If that fails after a change, or the server no longer works, it is rolled back and the others are left as they are. The first server is updated alone.',
  },
  packages: 'Upgrade the packages with apt',
  packagesHint: 'Edited settings files are kept. Clear this to run a command of your own.',
  command: 'Command',
  commandHint: 'A line for the shell, which runs as root and without input, such as fwconsole ma upgradeall.',
  atOnce: 'Servers at once',
  atOnceHint: 'After the first one: 1 to 16.',
  notUpdated: 'Not updated.',
  changedNothing: 'The command has failed without changing anything.',
  steps: {
    waiting: 'Waiting for a moment without a call',
    snapshot: 'Taking the snapshot',
    command: 'Running the command',
    service: 'Waiting for the health check, trunks and phones',
    failed: 'The update has failed. The rollback waits for a moment without a call',
    rollback: 'Rolling back',
  },
  output: 'Output',
  stopped:
    'The batch has stopped. Servers that failed come first, and those that still waited are left as they were.',
  andMore: (n: number) => `and ${count.format(n)} more`,
  anyHost: 'The cluster chooses one for each',
  tally: (done: number, total: number, failed: number) =>
    `${count.format(done)} of ${count.format(total)} done${failed > 0 ? `, ${count.format(failed)} failed` : ''}.`,
  endings: {
    running: 'The work goes on if you close this.',
    completed: 'The work has ended.',
    failed: 'The work has ended. The servers that failed come first.',
    cancelled: 'Cancelled. The servers that still waited are left as they were.',
  },
  waiting: 'Waiting',
  showProgress: 'Show the progress',
  cancel: 'Cancel the rest',
  close: 'Close',
};
