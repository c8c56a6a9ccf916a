/** What a task at work does and waits for, in English. */

export const tasks = {
  searchHint: 'Server or customer',
  filters: {
    '': 'All states',
    running: 'In progress',
    failed: 'Failed',
    completed: 'Completed',
    cancelled: 'Cancelled',
  },
  doing: {
    preparing: 'Preparing',
    copying: 'Copying the data',
    stopping: 'Stopping the server',
    starting: 'Starting the server',
    trying: 'Running a restore test without a network',
    removing: 'Removing the data',
    returning: 'Going back to the former state',
    waiting: 'Waiting for a moment without a call',
    updating: 'Running the command',
    checking: 'Waiting for the health check, trunks and phones',
    working: 'In progress',
  },
  left: (time: string) => `about ${time} left`,
  again: 'trying again',
  waits: {
    olderReplica: (host: string) => `Host ${host} removes older data of the server first.`,
    hostSilent: (host: string) => `Host ${host} does not answer.`,
    enginesSilent: (host: string) => `The engine service of host ${host} does not answer.`,
    stopped: (host: string) => `Palisade was stopped on host ${host}, so its servers may still run.`,
    until: (left: string, time: string) =>
      `The takeover waits ${left} for the end of the lease, until ${time}.`,
    atMost: (left: string) => `The takeover waits up to ${left} for the end of the lease.`,
  },
  fallbacks: {
    older: 'The target no longer has the last recovery point, so the transfer builds on another one.',
    full: 'The target has no recovery point to build on, so everything is copied.',
    there: 'The target already has a recovery point that the transfer builds on.',
    failed: 'Copying only the changes failed, so everything is copied.',
  },
};
