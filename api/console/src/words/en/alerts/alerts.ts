import type { Fate } from '../../../lib/dto';
import { count, many } from '../counts';

/**
 * The headline of some alerts of one kind, from the names of their `n` subjects, and the advice.
 */
export type HeadlineAndAdvice = [what: (names: string, n: number) => string, advice: string];

const verb = (n: number, one: string, several: string): string => (n === 1 ? one : several);

const kinds = {
  'host-inactive': [
    (host) => `${host} is down.`,
    'Bring it back, or let another host take its servers over. If it is only cut off, it keeps its blocks.',
  ],
  'engines-down': [
    (hosts) => `The engine service of ${hosts} does not answer.`,
    'Servers there cannot be started, stopped or checked. Start that service on the host.',
  ],
  'failover-held': [
    (host) => `Servers of ${host} do not fail over by themselves.`,
    'Bring the host back, or take them over.',
  ],
  'host-stalled': [
    (hosts, n) => `${hosts} ${verb(n, 'is', 'are')} stalled.`,
    'It answers, but cannot write its log or renew its leases, so it self-fences the replicated servers that no gateway fences. Check its disk.',
  ],
  'uplink-down': [
    (hosts) => `An uplink of ${hosts} is down.`,
    'Phones cannot reach its servers on that network. The page Networks names the cause. Fix it, or move the servers.',
  ],
  'fence-unheard': [
    (hosts) => `${hosts} cannot reach a standby on the phones’ network.`,
    'So the gateway does not fence its servers. Let the switch pass broadcasts between the hosts.',
  ],
  'tunnel-down': [
    (hosts) => `A tunnel of ${hosts} is down.`,
    'Its servers do not reach those of another host. Open the UDP ports 4787 to 4789 between the hosts.',
  ],
  'tunnel-exposed': [
    (hosts) => `A tunnel of ${hosts} is not encrypted.`,
    'Others on the path can listen to calls. The page of the networks says what the host needs.',
  ],
  'route-missing': [
    (hosts) => `${hosts} cannot route the addresses of a network.`,
    'Phones would not reach a server there. Install the network’s hook, or check the BGP session.',
  ],
  'host-disk-nearly-full': [
    (hosts) => `The disk of ${hosts} is nearly full.`,
    'Make room on the disk of its data directory, before the host cannot write its log.',
  ],
  'host-disk-full': [
    (hosts) => `The disk of ${hosts} is full.`,
    'The host cannot write its log. Make room on the disk of its data directory.',
  ],
  'drain-stuck': [
    (hosts) => `The drain of ${hosts} is stuck.`,
    'A server has not moved. Make room for it or fix its move, then drain again.',
  ],
  'firewall-failing': [
    (hosts) => `The firewall of ${hosts} refuses changes.`,
    'Blocks do not reach its kernel.',
  ],
  'not-dropping': [
    (hosts, n) => `${hosts} only ${verb(n, 'watches', 'watch')}.`,
    'Attacks are recorded there, but not blocked.',
  ],
  'no-sensor': [
    (hosts, n) => `${hosts} ${verb(n, 'sees', 'see')} no traffic.`,
    'No attack is noticed there. Check the network devices in the host’s configuration.',
  ],
  unprotected: [
    (hosts) => `A telephone system behind ${hosts} is not protected.`,
    'Its packets may bypass the firewall. Check the network devices in the host’s configuration. A host on a mirror port cannot block.',
  ],
  untested: [
    (hosts) => `The protection by ${hosts} has not passed a test.`,
    'Let the other hosts reach its telephone systems on their SIP port, then test again.',
  ],
  countries: [
    (hosts) => `The country database of ${hosts} is missing or out of date.`,
    'Rules for countries may block too little, or the wrong addresses.',
  ],
  'task-failing': [(hosts) => `A background task of ${hosts} fails.`, ''],
  clock: [(hosts) => `The log is ahead of the clock of ${hosts}.`, 'Check the clocks of all hosts.'],
  secrets: [
    (hosts) => `Secret files of ${hosts} are open to other users.`,
    'Let only their owner read them.',
  ],
  webhook: [(hosts) => `${hosts} cannot reach the webhook.`, ''],
  reports: [(hosts) => `HEP mirroring is off on ${hosts}.`, ''],
  tls: [
    (hosts, n) => `${hosts} ${verb(n, 'sees', 'see')} TLS without HEP mirroring.`,
    'Attacks and phones inside TLS are seen only if the telephone system mirrors SIP over HEP.',
  ],
  ports: [
    (hosts, n) => `${hosts} ${verb(n, 'sees', 'see')} SIP on a port that is not watched.`,
    'Add the port to the SIP ports.',
  ],
  'no-reports': [
    (hosts) => `No telephone system mirrors SIP over HEP to ${hosts}.`,
    'Check where the telephone systems send their HEP packets.',
  ],
  version: [(hosts, n) => `${hosts} ${verb(n, 'is', 'are')} not upgraded yet.`, ''],
  twin: [(hosts) => `A second host has the identity of ${hosts}.`, 'Stop one of the two.'],

  'server-silent': [
    (names, n) => `${names} ${verb(n, 'does', 'do')} not answer.`,
    'Phones cannot register or call. A restart usually helps.',
  ],
  'server-keeps-ending': [
    (names, n) => `${names} ${verb(n, 'keeps', 'keep')} crashing.`,
    'The server’s page has the cause and its last output.',
  ],
  'server-paused': [
    (names, n) => `${names} ${verb(n, 'is', 'are')} paused.`,
    'A VM resumes by itself once its pool has room again, or its guest agent has thawed it.',
  ],
  'server-failed': [(names) => `${names} failed to run.`, 'The server’s page says why.'],
  'server-off-network': [
    (names, n) => `${names} ${verb(n, 'is', 'are')} off the network.`,
    'Phones cannot register or call. The server’s page says why.',
  ],
  'address-conflict': [
    (names) => `Another machine answers for an address of ${names}.`,
    'Calls may go to the wrong machine. Give one of the two another address.',
  ],
  'address-unreachable': [
    (names, n) => `${names} ${verb(n, 'is', 'are')} not reachable.`,
    'An address does not lead to its server. The server’s page says why.',
  ],
  'forwards-lost': [
    (names, n) => `${names} ${verb(n, 'has', 'have')} lost port forwards.`,
    'Phones do not reach these ports. Restore the forwards on the server’s page, or dismiss this alert.',
  ],
  'certificate-name-lost': [
    (names) => `The certificate of ${names} is not renewed for a name that it had.`,
    'Add the name again if it should still point to the server, or dismiss this alert.',
  ],
  'certificate-expired': [
    (names) => `The certificate of ${names} has expired.`,
    'Browsers and phones on TLS refuse it. The list of certificates says why it was not renewed.',
  ],
  'certificate-failing': [
    (names) => `The certificate of ${names} is not renewed, or not in use.`,
    'The list of certificates has the cause, and the time that is left.',
  ],
  'ca-ending': [
    () => 'The CA of the cluster expires within a year.',
    'Replace it with palisade cluster authority rotate.',
  ],
  'network-split': [
    (names, n) => `${names} ${verb(n, 'is', 'are')} cut off from servers of the same network.`,
    'The network ends at each host. Join its hosts, or move its servers to one host.',
  ],
  'server-disk-nearly-full': [
    (names) => `The disk of ${names} is nearly full.`,
    'Delete files in the server, such as recordings and logs, or give it a larger disk.',
  ],
  'server-disk-full': [
    (names) => `The disk of ${names} is full.`,
    'Registrations and voicemail may fail. Delete files in the server, or give it a larger disk.',
  ],
  'server-emergency-mode': [
    (names, n) => `${names} ${verb(n, 'has', 'have')} booted into emergency mode.`,
    'No service runs. The server’s output shows what has failed; often that is a line of /etc/fstab.',
  ],
  'out-of-memory': [
    (names) => `A program in ${names} was killed for lack of memory.`,
    'Make sure that it runs again, and give the server more memory.',
  ],
  'update-failed': [
    (names) => `The update of ${names} has failed.`,
    'Its batch has stopped. The list of servers shows the batch, with each server’s output.',
  ],
  'test-call-failed': [
    (names) => `The test call of ${names} has failed.`,
    'Check the dial plan and the RTP ports. The server’s settings show the reason, and repeat the call.',
  ],
  'processes-near-limit': [
    (names, n) => `${names} ${verb(n, 'is', 'are')} near the limit of processes.`,
    'Find out what starts so many, or raise the limit.',
  ],
  'processes-at-limit': [
    (names, n) => `${names} ${verb(n, 'is', 'are')} at the limit of processes.`,
    'No process or thread can start, so calls may fail. End some, or raise the limit.',
  ],
  'no-copy': [
    (names, n) => `${names} ${verb(n, 'lacks', 'lack')} a replica or a backup.`,
    'Without one, a server cannot be taken over or restored. Check its jobs.',
  ],
  'late-copy': [
    (names) => `The replication or backup of ${names} is late.`,
    'A takeover or a restore would lose more than the job’s interval allows.',
  ],
  'check-failed': [
    (names) => `A restore test of ${names} has failed.`,
    'The recovery point or backup did not start, or did not answer SIP.',
  ],
  'ports-unguarded': [
    (names) => `The inbound rules are not in force: ${names}.`,
    'Closed ports may be open. The host needs nftables and Linux 5.16 or newer.',
  ],
  'packets-filtered': [
    (names, n) =>
      `${names} ${verb(n, 'sends', 'send')} packets that the anti-spoofing filter does not allow.`,
    'Allow them if they are intended. If not, the server may have been broken into.',
  ],
  'filter-observed': [
    (names) => `The anti-spoofing filter only observes: ${names}.`,
    'Until its filter is on, a server can send with the addresses of its neighbours.',
  ],
  'phones-gone': [
    (names) => `All phones of an office of ${names} are gone.`,
    'They have stopped registering. Check the office’s power and its internet line.',
  ],
  'audio-office': [
    (names) => `Calls of an office of ${names} sound bad.`,
    'Check the office’s network and its internet line.',
  ],
  'audio-carrier': [
    (names) => `Calls through a carrier of ${names} sound bad.`,
    'Send the carrier the figures of a bad call.',
  ],
  'audio-server': [
    (names, n) => `${names} ${verb(n, 'makes', 'make')} calls sound bad.`,
    'Check the server’s limits and the load of its host.',
  ],
  'audio-uplink': [
    (hosts) => `The uplink of ${hosts} makes calls sound bad.`,
    'Check it for loss and overload.',
  ],
  'toll-fraud': [
    (names) => `Calls at ${names} look like toll fraud.`,
    'If they are not intended, stop them, and then change the password or close the hole.',
  ],
  'phones-not-back': [
    (names) => `Phones of ${names} have not registered since its start.`,
    'They cannot be called until they register again. The server’s page names their offices; a restart of the phones helps.',
  ],
  'phones-blocked': [
    (names) => `Phones of ${names} are at a blocked address.`,
    'They cannot register or call until it is unblocked. The block may be in the customer’s own lists.',
  ],
  'trunk-unregistered': [
    (names) => `A trunk of ${names} does not register.`,
    'Calls from outside do not arrive. Check the trunk in the telephone system, and its account with the carrier.',
  ],
  'registrations-failing': [
    (names) => `Registrations at ${names} fail.`,
    'The fault is in the telephone system. Check its trunks, its dial plan and its log.',
  ],
  'calls-failing': [
    (names) => `Calls at ${names} fail.`,
    'The fault is in the telephone system. Check its log, its database and its disk.',
  ],
  'carrier-failing': [
    (names) => `A carrier of ${names} refuses calls or does not answer.`,
    'Ask the carrier about an outage, and about the account and its credit.',
  ],
  'system-silent': [
    (names, n) => `${names} ${verb(n, 'does', 'do')} not answer.`,
    'Its phones get no response. Check the telephone system itself.',
  ],

  'pool-nearly-full': [
    (pools) => `The pool ${pools} is full or nearly full.`,
    'Its servers may be unable to write. Make room on it, or move a server to another pool.',
  ],
  'pool-disk-failing': [
    (pools) => `A disk of the pool ${pools} is missing or has errors.`,
    'Replace it before another one fails.',
  ],
  'pool-unmirrored': [
    (pools) => `A part of the pool ${pools} is on one disk only.`,
    'Wait until it is mirrored again. Scrub a pool that you have made yourself.',
  ],
  'pool-metadata-full': [
    (pools) => `The pool ${pools} runs out of room for metadata.`,
    'Scrub it, which also packs its data more tightly.',
  ],
  'pool-unscrubbed': [(pools) => `The scrub of the pool ${pools} has failed.`, 'Scrub it by hand.'],
  'pool-damaged': [
    (pools) => `The pool ${pools} has files that cannot be read.`,
    'Restore them from a backup or a recovery point, and scrub the pool.',
  ],
  'pool-read-only': [
    (pools) => `The pool ${pools} is read-only.`,
    'Its servers cannot write. Check the disk beneath it, and whether that is full.',
  ],
  'ceph-down': [
    (pools) => `Ceph takes no writes for the pool ${pools}.`,
    'It has stalled, is full, or cannot be reached. The servers stay on their hosts, and resume when Ceph does.',
  ],
  'pool-gone': [
    (pools) => `The pool ${pools} is gone.`,
    'Mount it again, or let another host take its servers over.',
  ],

  'run-failed': [
    (jobs) => `The last run of ${jobs} had errors.`,
    'At least one server has no new recovery point or backup, or failed its restore test.',
  ],
  'slow-link': [
    (jobs) => `The link of ${jobs} is slow.`,
    'It carries less than 25 Mbps, so runs may not finish in time.',
  ],
  'job-empty': [
    (jobs, n) => `${jobs} ${verb(n, 'has', 'have')} no server.`,
    'Add a server to the job, or remove the job.',
  ],
  'cycle-too-short': [
    (jobs) => `The interval of ${jobs} is too short.`,
    'Runs are skipped because the previous one is still in progress.',
  ],
  'site-unreachable': [
    (site) => `The site ${site} does not answer.`,
    'Replication to it has stopped. Check the site, and the link to it.',
  ],
  'server-stranded': [
    (names, n) =>
      `${names} ${verb(n, 'runs', 'run')} nowhere, since ${verb(n, 'its', 'their')} host was removed.`,
    'Keep that host switched off. Take the server over, or restore it from a backup.',
  ],
  'left-behind': [
    (names, n) =>
      `${names} ${verb(n, 'has', 'have')} an old disk from before a takeover, which may hold ${verb(n, 'its', 'their')} last writes.`,
    'Restore that data without a network to look at it, or remove it.',
  ],
  'pool-awaited': [
    (pools) => `A reinstalled host lacks its pool ${pools}.`,
    'Its servers, replicas and backups are in that pool. Adopt it under Storage, or run palisade setup on the host.',
  ],
  'ceph-orphans': [
    () => 'Ceph keeps earlier data of servers, but no host has its pool.',
    'Add that pool to a host under Storage, which also brings the snapshots back. If you dismiss this alert, the data is forgotten and stays in Ceph.',
  ],
  'trunks-off': [
    (server) => `The trunks of ${server} are off.`,
    'Switch them on once no other server uses its accounts.',
  ],
  'calls-stopped': [
    (server) => `Calls of ${server} to some destinations are still stopped.`,
    'A burst of calls has closed them. Allow them if they are legitimate, or once the hole is closed.',
  ],
  'numbers-unreadable': [
    (names) => `The numbers that ${names} dials cannot be read.`,
    'Such calls may be costly without being stopped. Set the home country, or the prefix of the trunk.',
  ],
  'site-took-over': [
    (site) => `The site ${site} runs servers of this cluster.`,
    'They cannot start here until you fail them back.',
  ],
  'site-late': [
    (source) => `The source ${source} sends no recovery points.`,
    'A takeover would lose more than two days. Check the replication jobs there.',
  ],
  'site-nearly-full': [
    (source) => `The quota of the source ${source} is nearly used up.`,
    'Raise its quota, or let it keep fewer recovery points here.',
  ],
  'site-full': [
    (source) => `The quota of the source ${source} is used up.`,
    'New recovery points are refused. Raise its quota, or let it keep fewer recovery points here.',
  ],
  'repository-failing': [
    (datasets) => `The repository of ${datasets} fails.`,
    'It is damaged, or cannot be opened or pruned. Its dataset shows the cause.',
  ],
  'alerts-rationed': [
    (customers) => `The servers of ${customers} cause too many alert mails.`,
    'Further mails about them wait until the hour is over. This list has all their alerts.',
  ],
  'feed-failing': [
    (feeds, n) => `${verb(n, 'The feed', 'The feeds')} ${feeds} ${verb(n, 'is', 'are')} not being updated.`,
    'Once its last file has expired, its addresses are not blocked.',
  ],

  'no-leader': [
    () => 'The hosts cannot agree on changes.',
    'Nothing can be changed until a majority of the hosts answers again.',
  ],
  'watch-only': [() => 'The cluster only watches.', 'Attacks are recorded, but not blocked.'],
  'countries-on-trial': [() => 'A rule for countries is on trial.', 'Unless you keep it, it is reverted.'],
  'messages-failed': [() => 'Messages could not be delivered.', 'The outbox shows why, and can try again.'],
  'would-not-survive': [() => 'Some servers would not fail over.', 'If their host dies now, they stay down.'],
  'alerts-reach-nobody': [() => 'Alerts reach nobody.', 'Set a mail server and a recipient, or a webhook.'],
  'safety-off': [() => 'Some servers have no failover.', ''],
  'backups-lacking': [() => 'Some servers have no fresh, restore-tested backup outside the cluster.', ''],
  'proof-late': [() => 'The restore tests of some backups are overdue.', ''],
  'snapshot-unclean': [
    (names) => `A snapshot of ${names} was not clean.`,
    'The snapshot hook fails after the snapshot, or the guest agent did not freeze the file systems.',
  ],
  misplaced: [() => 'Some servers break their affinity settings.', ''],
  license: [
    () => 'The licence needs renewing.',
    'Without a valid one, no host can join. Protection goes on.',
  ],
} satisfies Record<string, HeadlineAndAdvice>;

export const alerts = {
  title: 'Needs attention',
  none: 'Nothing needs you',
  noneHelp: 'No alert is open.',
  noOther: 'Nothing else needs you',
  all: (n: number) => (n === 0 ? 'All alerts' : `All alerts (${count.format(n)} open)`),
  open: (n: number) => `${count.format(n)} open`,
  searchHint: 'Server, customer, host or text',
  failed: 'The alerts could not be loaded.',
  list: 'Alerts',
  more: (n: number) => `${count.format(n)} more`,
  poolOf: (pool: string, host: string) => `${pool} of ${host}`,
  customer: (name: string) => `Customer ${name}`,
  since: (time: string) => `since ${time}`,
  details: 'Show the details',
  severities: { critical: 'Critical', warning: 'Warning', notice: 'Notice' },
  kinds: kinds as Record<keyof typeof kinds, HeadlineAndAdvice>,
  /** The texts of `system-silent` when it is about a server. */
  serverUnheard: [
    (names) => `Phones of ${names} get no response.`,
    'The server passes its health check. Look at the firewall inside it, and at its route.',
  ] as HeadlineAndAdvice,
  see: {
    server: 'See the server',
    recovery: 'See its replicas and backups',
    filter: 'See its filter',
    limits: 'See its limits',
    storage: 'See its storage',
    servers: 'See the servers',
    badCalls: 'See the bad calls',
    itsServers: 'See its servers',
    phones: 'See the phones',
    systems: 'See the systems',
    hosts: 'See the hosts',
    drain: 'See the drain',
    test: 'Test again',
    tasks: 'See the tasks',
    health: 'See the cluster',
    pool: 'See the pool',
    certificates: 'See the certificates',
    networks: 'See the networks',
    pools: 'See the pools',
    job: 'See the job',
    site: 'See the site',
    datasets: 'See the datasets',
    feeds: 'See the feeds',
    outbox: 'See the outbox',
    settings: 'See the settings',
    countries: 'Update the database',
    license: 'See the licence',
    notifications: 'See the notifications',
    gaps: 'See the gaps',
  },

  /** The first number of a headline has the noun. */
  counted: (n: number, isFirst: boolean) => (isFirst ? many(n, 'server', 'servers') : count.format(n)),
  /** Each fate has a text for one server and a text for several. */
  tally: {
    moved: ['is back', 'are back'],
    being_taken_over: ['is being taken over', 'are being taken over'],
    failing_over: ['is failing over', 'are failing over'],
    needs_person: ['waits for you', 'wait for you'],
    no_point: ['has no replica', 'have no replica'],
    unknown: ['may still be running', 'may still be running'],
    stays_plugged_in: ['keeps running', 'keep running'],
  },
  affected: 'Affected servers',
  columns: { server: 'Server', customer: 'Customer', fate: 'State', point: 'Recovery point' },
  fates: {
    moved: (to) => (to === null ? 'Back' : `Back on ${to}`),
    being_taken_over: (to) => (to === null ? 'Being taken over' : `Being taken over by ${to}`),
    failing_over: (to) => (to === null ? 'Failing over' : `Failing over to ${to}`),
    needs_person: () => 'Waits for you',
    no_point: () => 'No replica',
    unknown: () => 'Not known yet whether it answers',
    stays_plugged_in: () => 'Keeps running',
  } as Record<Fate, (to: string | null) => string>,
  holds: {
    no_lease: 'it has no lease',
    many_hosts: 'many hosts do not answer',
    repeated: 'too many failovers',
    no_target: 'no host can run it',
    address_stays: 'its address would not follow',
    too_old: 'its recovery point is too old',
    no_room: 'no host has room',
    outdated: 'its recovery points are outdated',
  },
  old: (age: string) => `${age} old`,
  unfold: (n: number) =>
    n === 1 ? 'Show the affected server' : `Show all ${count.format(n)} affected servers`,
  fold: 'Show fewer',

  allowCalls: {
    allow: 'Allow these calls',
    title: 'Are these calls legitimate?',
    text: 'The server may make all calls again, and the stopped destinations count as usual for it.',
  },
  fraud: {
    stop: 'Stop foreign calls',
    title: 'Stop foreign and premium calls?',
    text: 'Such calls in progress end. Incoming, domestic and emergency calls go on.',
  },
  dismiss: 'Dismiss',
  dismissTitle: (n: number) => (n === 1 ? 'Dismiss this alert?' : `Dismiss ${count.format(n)} alerts?`),
  dismissHelp:
    'The host forgets the failure. Do this for what is gone for good, such as a trunk that was removed or an office that has closed. The alert comes back if the failure is seen again.',

  silence: 'Silence',
  silenceNamed: (what: string) => `Silence: ${what}`,
  silenceHelp: 'It stays on this list, but sends no notification.',
  spans: { 3600: 'For an hour', 28_800: 'For 8 hours', 86_400: 'For a day', 604_800: 'For a week' },
  silenced: (time: string) => `Silenced until ${time}`,
  endSilence: 'End the silence',

  ended: 'Ended alerts',
  noneEnded: 'No alert has ended yet.',
  alert: 'Alert',
  began: 'Began',
  end: 'Ended',
  lasted: 'Lasted',
};
