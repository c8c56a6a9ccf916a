export const deleted = {
  titles: { servers: 'Deleted servers', customers: 'Removed customers' },
  about: 'Their data is kept for seven days, and is not billed.',
  since: 'Deleted',
  until: 'Kept until',
  withCustomer: (name: string) => `Comes back with the customer ${name}.`,
  hostAway: (host: string) => `${host} has yet to finish the deletion.`,
  undelete: 'Bring back',
  undeleteNamed: (name: string) => `Bring ${name} back`,
  returns: {
    servers: 'It gets its data back, and its addresses if they are still free.',
    customers:
      'The customer gets servers, backups, networks, jobs and users back. The users need new passwords and tokens.',
  },
  comesBack: (name: string) => `${name} is on its way back.`,
  erase: 'Erase',
  eraseNamed: (name: string) => `Erase the data of ${name}`,
  erases: {
    servers: 'After this the server cannot be brought back. Its backups stay until they expire.',
    customers: 'After this the customer cannot be brought back. The backups are erased too.',
  },
  erased: (name: string) => `The data of ${name} is being erased.`,
};
