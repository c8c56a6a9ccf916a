import { many } from '../counts';

export const sites = {
  site: 'Site',
  source: 'Source',
  targets: 'Sites that keep replicas of this cluster',
  noTarget: 'No site keeps replicas of this cluster.',
  noTargetHelp:
    'A site is another Palisade cluster, which can take your servers over when this one is lost. Make an invitation there, then add the site here.',
  sources: 'Sources that send their replicas here',
  noSource: 'No other cluster sends its replicas here.',
  noSourceHelp: 'Invite one to make this cluster its site.',
  onlyAllCustomers: 'Only a user who reaches all customers sees the sites.',
  trail: 'Path of this page',
  roles: { target: 'Keeps replicas of this cluster', source: 'Sends its replicas here' },
  states: {
    connected: 'Connected',
    unreachable: 'Does not answer',
    invited: 'Invited',
    paired: 'Paired',
    unpaired: 'Not paired',
  },
  parts: { overview: 'Overview', replication: 'Replication jobs', points: 'Recovery points' },
  address: 'Address',
  newest: 'Newest recovery point',
  noneYet: 'none yet',
  space: 'Space',
  noQuota: (used: string) => `${used}, no quota`,
  takenOver: (n: number) => `${many(n, 'server', 'servers')} taken over`,
  silentSince: (site: string, time: string) => `${site} has not answered since ${time}.`,
  waitsUntil: (time: string) =>
    `The invitation works until ${time}. Add this site with it at the other cluster.`,
  unpaired: 'This source cannot send replicas. Invite it again to allow that.',

  add: 'Add a site',
  addHelp: 'First make an invitation at the site, in its console under Sites.',
  targetName: 'The site’s name in this cluster. Lower-case letters, digits and hyphens.',
  invitation: 'Invitation',
  invitationHint: 'It begins with S1. and works once.',
  invitationMissing: 'Paste the invitation that the site has made.',
  pairing: 'Pairing…',
  pairAgain: 'Pair again',
  paired: (name: string) => `${name} is paired. Add a replication job to send it replicas.`,

  invite: 'Invite a source',
  inviteAgain: 'Invite again',
  inviteHelp:
    'With the invitation, one other cluster can send replicas of its servers here. It can do nothing else in this cluster.',
  inviteAgainHelp: (name: string) =>
    `The present key of ${name} stops working until it is paired again. Its recovery points stay.`,
  known: (name: string) => `${name} exists already. Choose another name, or pair it again on its page.`,
  makeInvitation: 'Make the invitation',
  sourceName: 'The other cluster’s name in this one. Lower-case letters, digits and hyphens.',
  quota: 'Quota',
  quotaHint: 'The most space for its replicas, such as 500G. Empty: no quota.',
  keepDays: 'Days to keep',
  keepDaysHint:
    'The first recovery point of each day stays this long, even if an intruder at the source wants it removed.',
  receiver: 'Receiving host',
  usualHost: 'This host',
  reachedAt: 'Address for the source',
  reachedAtHint:
    'HOST:PORT, if the source reaches the host’s cluster port through NAT. Empty: the host’s cluster address.',
  invitationFor: (name: string) => `Invitation for ${name}`,
  invitationHelp: (time: string) =>
    `At the other cluster, open Sites, choose Add a site and paste this text. It works once, until ${time}. Treat it like a password.`,

  removeTarget:
    'The pairing ends, and this cluster sends no more replicas. The site keeps the recovery points that it has.',
  removeSource:
    'The pairing ends, and the source can send no more replicas. Servers that were taken over stay here.',
  withPoints: (n: number) => `Also remove its ${many(n, 'recovery point', 'recovery points')} for good`,
  pointsKept: (name: string, n: number) =>
    `${name} is no longer paired. It stays listed with ${many(n, 'recovery point', 'recovery points')}.`,

  noServers: {
    target: 'No job replicates a server to this site.',
    source: 'No recovery point has arrived yet.',
  },
  noServersHelp: {
    target: 'Add a replication job to send it replicas.',
    source: 'Its servers appear here after the first run of a replication job at the source.',
  },
  runs: 'Runs',
  runsHere: 'In this cluster',
  runsAt: (cluster: string) => `At ${cluster}`,
  runsHereAs: (name: string) => `Here, as ${name}`,
  standsBy: 'Not here',
  wouldLose: (what: string) => `would lose ${what}`,
  sourceStates: {
    stopped: 'Stopped at its source',
    suspended: 'Suspended at its source',
    deleted: 'Deleted at its source',
  },
  failBackTo: 'To the host',
  ownHost: 'Its own, or another one if that is down',
  points: (n: number) => many(n, 'recovery point', 'recovery points'),
  lastRestoreTest: 'Last restore test',
  restoreTest: 'Restore test',
  testAll: 'Test all',
  restoreTestHelp:
    'A restore test starts the newest recovery point without a network, sees whether it answers, and removes it again. The source is not touched.',
  takeOverThere:
    'Restore tests and takeovers are started at the site, in its own console. So they work when this cluster is lost.',
  failBackThere: 'To give servers back, open Sites at the source and choose Fail back.',

  takeOver: 'Take over',
  takeOverAll: 'Take over all',
  takeOverFrom: (source: string) => `Take over from ${source}`,
  startsFrom: (time: string) => `starts with its state of ${time}`,
  mustBeOff: (source: string) => `The servers must be off at ${source}.`,
  mustBeOffHelp:
    'This cluster cannot check that. If they still run there, each runs twice: phones and carriers may reach either one, and the two sets of data cannot be merged.',
  loses:
    'What was written after that time is missing here. The source’s blocks and allowlist apply here from now on.',
  isOff: (source: string) => `I know that they are off at ${source}`,
  confirmOff: 'Confirm that the servers are off at the source.',
  mapFirst: (networks: string) =>
    `Servers in these networks cannot be taken over until you map them: ${networks}.`,

  failBack: 'Fail back',
  failBackAll: 'Fail back all',
  failBackFrom: (site: string) => `Fail back from ${site}`,
  failBackHelp: (site: string) =>
    `Each server keeps running at ${site} while its changes are fetched. Then it stops there, which ends its calls, and starts here with all that was written at the site.`,
  leftBehind: 'The data that it had here is kept as a snapshot “left-behind-…”.',
  runsServers: (site: string, n: number) =>
    `${site} has taken over ${many(n, 'server', 'servers')} of this cluster.`,
  runsServersHelp: 'They cannot start here until you fail them back.',

  begun: (n: number) => `${many(n, 'task', 'tasks')} started.`,
  skipped: 'These servers were skipped:',
  changed: 'These servers differ from the source. Tell their phones and carriers of a new address.',
  formerName: (name: string) => `Its name there is ${name}.`,
  formerMac: (mac: string) => `It has a new MAC address, since ${mac} is in use here.`,
  formerAddresses: (addresses: string) => `It no longer has ${addresses}.`,
  allowed: (n: number) => `The allowlist has ${many(n, 'entry', 'entries')} of the source for 30 days.`,
  notAllowed: 'Part of the source’s allowlist is missing here:',

  networks: 'Networks',
  networksHelp:
    'In a takeover, a server moves to the mapped network. In another range it keeps the last part of its address, if that is free.',
  noNetworks: 'No network is known yet.',
  atSource: 'At the source',
  here: 'In this cluster',
  unmapped: 'Not mapped',
  map: 'Map',
  mapNetwork: 'Map a network',
  unmap: 'Unmap',
  theirNetwork: 'Network at the source',
  ownNetwork: 'Network in this cluster',
  networkMissing: 'Enter the name that the network has at the source.',
  noOwnNetwork: 'This cluster has no network yet. Add one first:',
  mapped: (remote: string, local: string) => `${remote} is mapped to ${local}.`,
  unmappedNow: (remote: string) => `${remote} is no longer mapped.`,

  noPoints: 'There is no recovery point yet.',
  heldUntil: 'Protected until',
  heldHelp:
    'Until that time the source cannot remove or displace a recovery point. The newest ones stay longer, as many as the job keeps.',
};
