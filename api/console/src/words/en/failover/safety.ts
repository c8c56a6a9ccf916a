/**
 * Whether the servers would survive their host, the cluster's defaults, and the balance of the
 * hosts, in English.
 */
import type { GapKind } from '../../../pages/compute/dto';
import { count, many } from '../counts';

/** The headline of a gap that concerns `n` servers, and its cause or what closes it. */
type HeadlineAndAdvice = [what: (n: number) => string, advice: string];

const have = (n: number) => many(n, 'server has', 'servers have');
const are = (n: number) => many(n, 'server is', 'servers are');
const would = (n: number) => many(n, 'server would', 'servers would');

export const safety = {
  title: 'Would we survive?',
  yes: 'Yes.',
  yesHelp: 'Each running server would be back by itself, the backups are fresh, and alerts arrive.',
  no: (gaps: number) => `Not yet: ${many(gaps, 'gap', 'gaps')}.`,
  noServers: 'There is no server yet.',
  noServersHelp: 'A new one gets its replication, its failover and its backups from the defaults.',
  byHost: 'If a host dies',
  columns: {
    host: 'If this host dies',
    fail_over: 'Fail over',
    need_a_person: 'Wait for you',
    no_copy: 'Have no replica',
    loss: 'Writes lost',
  },
  upTo: (time: string) => `up to ${time}`,
  switchedOff: (n: number) => `${count.format(n)} switched off`,
  noMajority: 'the rest has no majority',
  allHosts: (n: number) => `Show all ${count.format(n)} hosts`,
  more: (n: number) => `and ${count.format(n)} more`,
  fewer: 'Show fewer',

  backups: 'Backups',
  backupCounts: {
    fresh: (n: number) => `${count.format(n)} fresh`,
    late: (n: number) => `${count.format(n)} late`,
    no_backup: (n: number) => `${many(n, 'server', 'servers')} without one`,
    outside: (n: number) => `${count.format(n)} outside the cluster`,
    proven: (n: number) => `${count.format(n)} restore-tested`,
  },
  noneToBackUp: 'No server needs one',
  alerts: 'Alerts',
  alertsGoTo: (places: string) => `They go to ${places}`,
  webhook: 'the webhook',
  alertsArrive: 'They are mailed',
  alertsUnproven: 'No message is known to have arrived',
  longRegistrations:
    'These servers grant long registrations, so some phones would not ring for a while after a failover. Let them grant 120 s at most.',
  alertsLost: 'They reach nobody',

  gapList: 'Gaps',
  gaps: {
    no_other_host: [(n) => `${have(n)} no host for a replica.`, 'No other host has a pool of the same kind.'],
    standby_unreached: [
      (n) => `${have(n)} no standby that phones reach.`,
      'The page Networks names the cause for each host.',
    ],
    standby_unfit: [
      (n) => `${have(n)} no standby with a suitable processor.`,
      'The standby has no KVM, or lacks the processor model of the VM.',
    ],
    pool_not_shared: [
      (n) => `${have(n)} no host to fail over to.`,
      'No other host can use the shared pool now.',
    ],
    not_copied: [
      (n) => `${are(n)} not replicated to another host.`,
      'Without a replica, no other host can start a server.',
    ],
    no_copy: [(n) => `${have(n)} no replica yet.`, 'The first replication has not finished.'],
    too_few_hosts: [(n) => `${would(n)} not fail over.`, 'A failover needs a cluster of three hosts.'],
    no_majority: [
      (n) => `${would(n)} not fail over while another host is out.`,
      'The remaining hosts would have no majority.',
    ],
    manual: [(n) => `${would(n)} need a manual takeover.`, 'The failover is not set to automatic.'],
    no_lease: [
      (n) => `${have(n)} no lease.`,
      'A failover needs one. Check vps.lease_seconds in the host’s configuration.',
    ],
    old_copy: [(n) => `${have(n)} only an old recovery point.`, 'A failover needs a recent one.'],
    no_room: [
      (n) => `${would(n)} find no room.`,
      'The hosts with the replicas lack the memory or the disk space.',
    ],
    held: [
      (n) => `${would(n)} not fail over again yet.`,
      'After the recent failures, failovers are held for up to an hour, unless you take over by hand.',
    ],
    address_stays: [
      (n) => `${would(n)} not be reachable on another host.`,
      'The address does not follow: its network needs tunnels, a shared switch, BGP or a hook.',
    ],
    forward_at_host: [
      (n) => `${have(n)} forwards at a host’s own address.`,
      'Forwards survive a host only at an address that can move.',
    ],
    hook_limit: [
      (n) => `${have(n)} an address that the provider would switch only after an hour.`,
      'A host has more addresses than the provider’s limit. Spread them over more hosts, or have the limit raised.',
    ],
    misplaced: [
      (n) => `${are(n)} on the wrong host.`,
      'Servers that are to stay apart share a host, or those that belong together do not.',
    ],
    not_backed_up: [(n) => `${are(n)} not backed up.`, 'A replica does not bring back what was deleted.'],
    no_fresh_backup: [(n) => `${have(n)} no fresh backup.`, 'The backup is still on its way, or has failed.'],
    backup_inside: [
      (n) => `${have(n)} backups only inside the cluster.`,
      'They would be lost with it. A restic repository or a site keeps them outside.',
    ],
    not_proven: [
      (n) => `${have(n)} backups that get no restore test.`,
      'Only a restore shows that a backup works.',
    ],
    proof_late: [
      (n) => `${have(n)} no recent restore test of a backup.`,
      'The dataset’s host may lack the memory or the room for a restore test.',
    ],
    proof_failed: [
      (n) => `${have(n)} backups that may not restore.`,
      'A restore test has failed, or the repository is damaged.',
    ],
    no_mail_server: [() => 'Alerts reach nobody.', 'The cluster has no mail server and no webhook.'],
    no_recipient: [() => 'Alerts reach nobody.', 'Mails are switched off, or have no recipient.'],
    mail_unproven: [
      () => 'Alerts may not arrive.',
      'The mail server has accepted no mail yet, or none since one failed.',
    ],
    webhook_unproven: [
      () => 'Alerts may not arrive.',
      'The webhook has accepted no message yet, or none since one failed.',
    ],
  } as Record<GapKind, HeadlineAndAdvice>,
  see: {
    networks: 'See the networks',
    forwards: 'See the forwards',
    pools: 'Add a pool',
    hosts: 'Add a host',
    health: 'See the cluster',
    tasks: 'See the tasks',
    servers: 'See the servers',
    datasets: 'Add a dataset',
    backups: 'See the backups',
    mail: 'Set a mail server',
    recipients: 'Choose recipients',
  },
  replicateNow: 'Replicate now',
  backUpNow: 'Back up now',
  resume: (job: string) => `Resume the job ${job}`,
  begun: {
    replicate: (names: string) => `The replication of ${names} has begun.`,
    backup: (names: string) => `The backup of ${names} has begun.`,
  },
  switchOn: {
    copies: 'Switch replication on',
    failover: 'Switch failover on',
    proofs: 'Switch restore tests on',
    backup: (dataset: string) => `Back up in ${dataset}`,
  },
  ownSettingHelp: 'These servers then keep this setting, whatever the defaults say.',
  changed: (n: number) => `${are(n)} changed.`,
  refused: (n: number, total: number, first: string) =>
    `${count.format(n)} of ${many(total, 'request', 'requests')} failed. ${first}`,
  testMail: 'Send a test mail',
  mailAccepted: (to: string) => `The mail server accepted a mail to ${to}.`,
  mailFailed: (error: string) => `The test mail failed: ${error}`,
  needs: (privilege: string) => `This needs the privilege ${privilege}`,
  needsAll: 'This needs access to all customers',

  defaults: 'Defaults',
  changeDefaults: 'Change the defaults',
  defaultsTitle: 'Defaults for all servers',
  defaultsHelp: 'A server gets these unless its own settings or a job say otherwise.',
  defaultsSaved: 'The defaults are saved.',
  copies: 'Replication to another host',
  failover: 'Failover',
  backup: 'Daily backup',
  proofs: 'Restore tests of the backups',
  proofsHint:
    'A backup of each server is restored and booted without a network, and repositories are checked daily.',
  everyDays: (days: number) => `every ${days} days`,
  provenAt: 'Last passed restore test of a backup',
  notYet: 'Not yet',
  every: (minutes: number) =>
    minutes === 1
      ? 'every minute'
      : minutes === 60
        ? 'every hour'
        : minutes < 60
          ? `every ${minutes} minutes`
          : `every ${minutes / 60} hours`,
  off: 'Off',
  failovers: { automatic: 'Automatic', manual: 'Manual', forced: 'Manual, forced' },
  inDataset: (dataset: string) => `In ${dataset}`,
  noDataset: 'There is no dataset yet.',
  summary: {
    copies: (every: string) => `replicated at once and then ${every}`,
    noReplicas: 'not replicated',
    automatic: 'automatic failover',
    manual: 'manual failover',
    backup: (dataset: string) => `backed up daily in ${dataset}`,
    noBackup: 'no dataset for backups',
  },
  effect: 'What this changes',
  effects: {
    copied: (n: number) => `${are(n)} replicated from now on:`,
    failing_over: (n: number) => `${many(n, 'server fails', 'servers fail')} over from now on:`,
    backed_up: (n: number) => `${are(n)} backed up from now on:`,
    no_longer_copied: (n: number) => `${are(n)} no longer replicated, and the replicas are removed:`,
    no_longer_failing_over: (n: number) =>
      `${many(n, 'server no longer fails', 'servers no longer fail')} over:`,
    no_longer_backed_up: (n: number) => `${are(n)} no longer backed up:`,
    proven: (n: number) => `${have(n)} restore tests from now on:`,
    no_longer_proven: (n: number) => `${have(n)} no more restore tests:`,
  },
  mailsAdministrators: 'Administrators get mails about alerts, unless they opt out.',
  noEffect: 'No server gains or loses its replication, its failover or its backups.',
  unchanged: 'Nothing is changed yet.',
  fence: 'Fence',
  fences: { gateway: 'Gateway', majority: 'Majority' },
  leftToMajority: 'These servers are self-fenced when their host loses the majority and its standbys.',
  fenceReasons: {
    chosen: 'The network is set to that.',
    no_single_gateway: 'The network has no single gateway on a shared switch.',
    kernel: 'The host’s kernel cannot end leases.',
    gateway_silent: 'The gateway does not answer the host.',
    unheard: 'The host and a standby do not receive each other’s broadcasts.',
    untested: 'The hosts have not tested the network yet.',
    changing: 'The change to the gateway is under way.',
    older_host: 'A host is older than 0.3.0.',
  },
  lease:
    'Unless its gateway fences it, a server that can fail over automatically is self-fenced (taken off the network) when its host loses the other hosts for 15 seconds, even if phones still reach it.',
  leaseHelp: 'So do not link the hosts by a single cable or switch: use a bond over two switches.',

  balance: 'Balance the hosts',
  balanceHelp: 'Each server moves at a moment without a call, and keeps its data and its addresses.',
  balanced: 'No move would spread the servers better.',
  moves: 'Proposed moves',
  move: (n: number) => (n === 0 ? 'Move' : `Move ${many(n, 'server', 'servers')}`),
  moveReasons: {
    apart: 'to stay apart from another server',
    together: 'to join another server',
    load: 'to even out the memory',
  },

  ofServer: 'If its host dies',
  noLoss: 'nothing',
  sharedFates: {
    fails_over: (host: string, to: string) =>
      `If ${host} dies now, this server starts by itself on ${to}, and loses no write.`,
    needs_person: (host: string, to: string) =>
      `If ${host} dies now, this server is down until you start it on ${to}. It loses no write.`,
    switched_off: (host: string, to: string) =>
      `If ${host} dies now, this server stays off; ${to} has its pool.`,
  },
  fates: {
    fails_over: (host: string, to: string, loss: string) =>
      `If ${host} dies now, this server starts by itself on ${to}, and loses up to ${loss} of writes.`,
    needs_person: (host: string, to: string, loss: string) =>
      `If ${host} dies now, this server is down until you start it on ${to}, and loses up to ${loss} of writes.`,
    no_copy: (host: string) =>
      `If ${host} dies now, this server is down: no other host has a replica to start.`,
    switched_off: (host: string, to: string) =>
      `If ${host} dies now, this server stays off; ${to} has its replica.`,
  },
  change: 'Change these settings',
  settingsOf: (name: string) => `Replication, failover and backups of ${name}`,
  asDefaults: 'As the defaults say',
  defaultsAre: (summary: string) => `The defaults: ${summary}.`,
  jobsFirst: 'A job that selects the server takes the place of the default.',
  own: (value: string) => `${value} (own setting)`,
  none: 'None',
  notCopied: 'No job replicates this server',
  notBackedUp: 'No job backs this server up',
  apart: 'Apart from',
  apartHint: 'Servers with which it must not share a host, separated by commas. May be empty.',
  together: 'Together with',
  togetherHint:
    'Servers with which it should share a host. A change moves nothing until the hosts are balanced.',
};
