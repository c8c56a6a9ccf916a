/** Alerts, in English. */
import { count } from './counts';

/** The headline of some alerts of one kind, from the names of their `n` subjects, and the advice. */
export type Worded = [what: (names: string, n: number) => string, advice: string];

const verb = (n: number, one: string, several: string): string => (n === 1 ? one : several);

const kinds = {
  'host-inactive': [
    (host) => `Host ${host} does not answer.`,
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
  'drain-stuck': [
    (hosts) => `The drain of ${hosts} is stuck.`,
    'A server has not moved. Make room for it or mend its move, then drain again.',
  ],
  'firewall-failing': [(hosts) => `The firewall of ${hosts} refuses.`, 'Blocks do not reach its kernel.'],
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
    'Its packets may bypass the firewall. Check the network devices in the host’s configuration, then test again.',
  ],
  untested: [
    (hosts) => `The protection by ${hosts} is not proven.`,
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
  reports: [(hosts) => `Reports of telephone systems are off on ${hosts}.`, ''],
  tls: [
    (hosts, n) => `${hosts} ${verb(n, 'sees', 'see')} TLS without reports.`,
    'Attacks and phones inside TLS are seen only if the telephone system reports them.',
  ],
  ports: [
    (hosts, n) => `${hosts} ${verb(n, 'sees', 'see')} SIP on a port that is not watched.`,
    'Add the port to the SIP ports.',
  ],
  'no-reports': [
    (hosts) => `No report of a telephone system comes to ${hosts}.`,
    'Check where the telephone systems send their reports.',
  ],
  version: [(hosts, n) => `${hosts} ${verb(n, 'is', 'are')} not upgraded yet.`, ''],
  twin: [(hosts) => `A second machine has the identity of ${hosts}.`, 'Stop one of the two.'],

  'server-silent': [
    (names, n) => `${names} ${verb(n, 'does', 'do')} not answer.`,
    'Phones cannot register or call. A restart usually helps.',
  ],
  'server-keeps-ending': [
    (names, n) => `${names} ${verb(n, 'keeps', 'keep')} ending.`,
    'The server’s page has the cause and its last output.',
  ],
  'server-paused': [
    (names, n) => `${names} ${verb(n, 'is', 'are')} paused.`,
    'A machine goes on by itself once its pool has room again.',
  ],
  'server-failed': [(names) => `${names} failed to run.`, 'The server’s page says why.'],
  'no-copy': [
    (names, n) => `${names} ${verb(n, 'lacks', 'lack')} a copy.`,
    'Without one, a server cannot be taken over or restored. Check its jobs.',
  ],
  'late-copy': [
    (names) => `The copy of ${names} is late.`,
    'A takeover or a restore would lose more than the job’s cycle allows.',
  ],
  'check-failed': [
    (names) => `A copy of ${names} failed its check.`,
    'It did not start, or did not answer SIP.',
  ],
  'packets-filtered': [
    (names, n) => `${names} ${verb(n, 'sends', 'send')} packets that the address filter does not allow.`,
    'Allow them if they are meant. If not, the server may have been broken into.',
  ],
  'filter-observed': [
    (names) => `Forged addresses are only observed: ${names}.`,
    'Until its filter is on, a server can send with the addresses of its neighbours.',
  ],
  'phones-gone': [
    (names) => `Most phones of ${names} are gone.`,
    'They have stopped registering. Ask the customer about the office’s power and its internet line.',
  ],
  'phones-blocked': [
    (names) => `Phones of ${names} are at a blocked address.`,
    'They cannot register or call until it is unblocked.',
  ],
  'trunk-unregistered': [
    (names) => `A trunk of ${names} does not register.`,
    'Calls from outside do not arrive. Check the trunk’s account with the carrier.',
  ],
  'system-silent': [
    (names, n) => `${names} ${verb(n, 'does', 'do')} not answer.`,
    'Its phones ask in vain. Look at the telephone system itself.',
  ],

  'pool-nearly-full': [
    (pools) => `The pool ${pools} is full or nearly full.`,
    'Its servers may be unable to write. Make room on it, or move a server to another pool.',
  ],
  'pool-read-only': [
    (pools) => `The pool ${pools} is read-only.`,
    'Its servers cannot write. Check the disk beneath it, and whether that is full.',
  ],
  'pool-gone': [
    (pools) => `The pool ${pools} is gone.`,
    'Mount it again, or let another host take its servers over.',
  ],

  'run-failed': [
    (jobs) => `The last run of ${jobs} had errors.`,
    'At least one server has no new copy, or its copy failed the check.',
  ],
  'slow-link': [
    (jobs) => `The link of ${jobs} is slow.`,
    'It carries less than 25 Mbps, so copies may not finish in time.',
  ],
  'job-empty': [
    (jobs, n) => `${jobs} ${verb(n, 'has', 'have')} no server to copy.`,
    'Add a server to the job, or remove the job.',
  ],
  'cycle-too-short': [
    (jobs) => `The cycle of ${jobs} is too short.`,
    'Runs are skipped because the previous one is still in progress.',
  ],
  'site-unreachable': [
    (site) => `The site ${site} does not answer.`,
    'No copy reaches it. Check the site, and the link to it.',
  ],
  'server-stranded': [
    (server) => `${server} runs nowhere, since its host was removed.`,
    'Keep that host switched off. Take the server over, or restore it from a backup.',
  ],
  'left-behind': [
    (server) => `${server} has left data behind, which may hold its last writes.`,
    'Restore that data without a network to look at it, or remove it.',
  ],
  'trunks-off': [
    (server) => `The trunks of ${server} are off.`,
    'Switch them on once no other server uses its accounts.',
  ],
  'site-took-over': [
    (site) => `The site ${site} runs servers of this cluster.`,
    'They cannot start here until you fail them back.',
  ],
  'site-late': [
    (source) => `The source ${source} sends no copies.`,
    'A takeover would lose more than two days. Check the replication jobs there.',
  ],
  'repository-failing': [
    (datasets) => `The repository of ${datasets} fails.`,
    'Expired backups stay in it, and new ones may fail. Check its server and its keys.',
  ],
  'alerts-rationed': [
    (customers) => `The servers of ${customers} cause too many alert mails.`,
    'Further mails about them wait until the hour is over. This list has all their alerts.',
  ],
  'feed-failing': [
    (feeds, n) => `${verb(n, 'The feed', 'The feeds')} ${feeds} ${verb(n, 'brings', 'bring')} nothing new.`,
    'Once its last file has expired, its addresses are not blocked.',
  ],

  'no-leader': [
    () => 'The hosts cannot agree on changes.',
    'Nothing can be changed until a majority of the hosts answers again.',
  ],
  'watch-only': [() => 'The cluster only watches.', 'Attacks are recorded, but not blocked.'],
  'countries-on-trial': [() => 'A rule for countries is on trial.', 'Keep it, or it is taken back.'],
  'messages-failed': [() => 'Messages could not be delivered.', 'The outbox shows why, and can try again.'],
  license: [
    () => 'The licence needs renewing.',
    'Without a valid one, no host can join. Protection goes on.',
  ],
} satisfies Record<string, Worded>;

export const alerts = {
  title: 'Needs attention',
  none: 'Nothing needs you',
  noneMore: 'No alert is open.',
  failed: 'The alerts could not be loaded.',
  list: 'Alerts',
  more: (n: number) => `${count.format(n)} more`,
  poolOf: (pool: string, host: string) => `${pool} of ${host}`,
  customer: (name: string) => `Customer ${name}`,
  since: (time: string) => `since ${time}`,
  /** The button that shows the host's own words; empty: they are shown at once. */
  original: '',
  severities: { critical: 'Critical', warning: 'Warning', notice: 'Notice' },
  kinds: kinds as Record<keyof typeof kinds, Worded>,
  see: {
    server: 'See the server',
    recovery: 'See its copies',
    limits: 'See its filter',
    servers: 'See the servers',
    itsServers: 'See its servers',
    phones: 'See the phones',
    systems: 'See the systems',
    hosts: 'See the hosts',
    drain: 'See the drain',
    test: 'Test again',
    tasks: 'See the tasks',
    health: 'See the cluster',
    pool: 'See the pool',
    pools: 'See the pools',
    job: 'See the job',
    site: 'See the site',
    datasets: 'See the datasets',
    feeds: 'See the feeds',
    outbox: 'See the outbox',
    settings: 'See the settings',
    countries: 'Update the database',
    license: 'See the licence',
  },

  silence: 'Silence',
  silenceNamed: (what: string) => `Silence: ${what}`,
  silenceMore: 'It stays on this list, and brings no message.',
  spans: { 3600: 'For an hour', 28_800: 'For 8 hours', 86_400: 'For a day', 604_800: 'For a week' },
  silenced: (time: string) => `Silenced until ${time}`,
  endSilence: 'End the silence',

  ended: 'Ended alerts',
  hideEnded: 'Hide the ended alerts',
  noneEnded: 'No alert has ended yet.',
  alert: 'Alert',
  began: 'Began',
  end: 'Ended',
  lasted: 'Lasted',
};
