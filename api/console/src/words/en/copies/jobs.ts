/** Replication jobs, backup jobs and their runs, in English. */
import { many } from '../counts';

type Cause = (link: string, data: string) => string;

export const jobs = {
  job: 'Job',
  jobs: 'Jobs',
  add: { replication: 'Add a replication job', backup: 'Add a backup job' },
  none: 'There is no job yet.',
  noneHelp: {
    replication:
      'A job replicates servers to another host or to a site at fixed times, so that they can be taken over there.',
    backup: 'A job backs servers up into a dataset at fixed times.',
  },
  searchHint: 'Job, server or target',
  cycle: 'Interval',
  every: (minutes: number) =>
    minutes === 1
      ? 'Every minute'
      : minutes === 60
        ? 'Every hour'
        : minutes < 60
          ? `Every ${minutes} minutes`
          : `Every ${minutes / 60} hours`,
  from: (time: string) => `from ${time}`,
  keeps: (n: number) => `keeps ${many(n, 'recovery point', 'recovery points')}`,
  next: 'Next run',
  last: 'Last run',
  noRun: 'none yet',
  slowLink: 'Link under 25 Mbps',
  empty: 'No server in the job',
  tooShort: 'Runs take longer than the interval',
  runNow: 'Run now',
  pause: 'Pause',
  resume: 'Resume',
  removeToSite: 'The site keeps the recovery points that it has.',
  removeHelp: {
    replication: 'Its recovery points are removed too. To keep them, pause the job instead.',
    backup: 'Its backups stay in their dataset.',
  },

  changeDefaults: 'Change the defaults',
  anyHost: 'Chosen by the cluster',
  toAnyHost: 'host chosen by the cluster',
  followsDefaults: 'follows the defaults',
  ofCluster: 'the cluster’s own job',
  ofClusterHelp: 'It follows the defaults and the servers’ own settings, and can only be run and paused.',
  leavesDefaults: {
    replication:
      'This job follows the defaults. That ends if you change its target, servers, interval, start, limit or failover.',
    backup: 'This job follows the defaults. That ends if you change its dataset, servers or interval.',
  },
  routine: 'Routine replication is counted, but has no task of its own.',

  noneToSite: (site: string) =>
    `A job replicates servers to ${site} at fixed times, so that it can take over when this cluster is lost.`,
  toHostOrSite: 'To host or site',
  site: (name: string) => `site ${name}`,
  atSite: 'At the site',
  atSiteHelp: 'A site takes over only when you start the takeover in its own console.',
  withoutPool: (host: string) => `${host} (has no pool)`,
  choose: 'Choose…',
  allServers: 'All, also future ones',
  listed: 'Chosen servers',
  allOf: (customer: string) => `All of ${customer}`,
  initial: { replication: 'Initial replication', backup: 'Initial backup' },
  initialHint: 'The first run starts at this time, and the interval counts from it. May be empty.',
  initialRefused: 'Needs an interval of two hours or more.',
  zone: 'Time zone',
  keep: 'Recovery points to keep',
  limit: 'Limit in Mbps',
  noLimit: 'none',
  enabled: 'Enabled',
  failover: 'Failover',
  failovers: { automatic: 'Automatic', manual: 'As set for each server', forced: 'As set for each server' },
  failoversHelp: {
    automatic: 'When a host fails, the cluster takes its servers over by itself.',
    manual: 'The job changes nothing: its servers fail over as the defaults or their own settings say.',
    forced: 'The job changes nothing: its servers fail over as the defaults or their own settings say.',
  },
  canLose: (minutes: number) =>
    `A failover can lose up to ${minutes < 60 ? many(minutes, 'minute', 'minutes') : many(minutes / 60, 'hour', 'hours')} of writes (RPO), and the calls in progress.`,
  canLoseHelp: 'It loses more if runs are slow or fail.',
  maxAge: 'Maximum age of the recovery point',
  maxAgeHint:
    'With an older one, the failover waits for you. Such as 30m or 2h. Empty: two intervals and an hour.',
  upToAge: (time: string) => `from a recovery point up to ${time} old`,
  nameMissing: 'Enter a name first.',
  targetMissing: {
    replication: 'Choose the host or the site that gets the replicas.',
    backup: 'Choose the dataset that gets the backups.',
  },
  serversMissing: 'Choose at least one server.',
  notTime: (text: string) => `“${text}” is not a time of day such as 23:15.`,
  measure: 'Measure the link',
  measuring: 'Measuring…',
  notMeasured: 'The link is not measured. You can add the job all the same.',
  carries: (from: string, to: string, rate: string) => `The link from ${from} to ${to} carries ${rate}.`,
  underLow: 'That is under 25 Mbps: runs will warn of a low transfer rate.',
  firstReplication: (data: string, time: string) =>
    `The first transfer has ${data} and will take about ${time}. Later ones send only changes.`,
  longerThanCycle: 'That is longer than the interval, so runs are skipped until it is done.',

  nextDay: 'The next 24 hours',
  overlaps: (job: string, others: string, n: number, first: string) =>
    `${job} overlaps ${others}: ${many(n, 'run', 'runs')}, the first at ${first}.`,
  overlapsHelp: 'Different start times spread the load on hosts and links.',

  runsOf: (job: string) => `Runs of ${job}`,
  noRuns: 'This job has not run yet.',
  tally: (completed: number, failed: number, waiting: number) =>
    [`${completed} completed`, failed > 0 && `${failed} failed`, waiting > 0 && `${waiting} waiting`]
      .filter(Boolean)
      .join(', '),
  skips: {
    previous_still_running: 'The previous run was still in progress.',
    too_late: 'Its time had passed too long ago.',
  },
  limiters: {
    link: 'low: slow link',
    source: 'low: slow source',
    target: 'low: slow target',
    limit: 'low: own limit',
    too_little_data: 'low: little data',
  },
  causes: {
    link: (link) => `The link carries ${link}.`,
    source: () => 'The source reads slowly; the link waits for it.',
    target: () => 'The target writes slowly; the link waits for it.',
    limit: () => 'The job’s own limit holds it back.',
    too_little_data: (_, data) => `${data} is too little to judge the link.`,
  } as Record<'link' | 'source' | 'target' | 'limit' | 'too_little_data', Cause>,
  details: { replication: 'Replication details', backup: 'Backup details' },
  startTime: 'Start time',
  data: 'Data transferred',
  rate: 'Transfer rate',
  cycleId: 'Run ID',
  missed: 'Missed runs before it',
  low: { replication: 'Replication transfer rate low.', backup: 'Backup transfer rate low.' },
  lowTask: 'Low transfer rate.',
  syncs: { full: 'All data', incremental: 'Only the changes' },
  resumed: 'Resumed after',
  error: 'Error',
};
