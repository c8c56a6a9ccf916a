/** The texts of the frame and of what several pages share, in English. */

import type { Evidence, Rule, Sanction } from '../../lib/dto';
import { count, many } from './counts';
import { titles } from './titles';

export const common = {
  locale: 'en',
  product: 'Palisade',
  pageTitle: (page: string) => `${page} · Palisade`,

  titles,

  nav: {
    skip: 'Skip to the content',
    label: 'Pages',
    attacks: 'Attacks',
    recovery: 'Recovery',
    activity: 'Activity',
    settings: 'Settings',
    account: 'Account',
    menu: 'Menu',
    close: 'Close',
  },

  account: {
    open: (name: string) => `Account ${name}`,
    until: (time: string) => `Signed in until ${time}`,
    language: 'Language',
    theme: 'Theme',
    system: 'As the system',
    light: 'Light',
    dark: 'Dark',
    noAdministrator: 'This cluster has no administrator with an account yet.',
    addAdministrator: 'Add the first administrator',
    signOut: 'Sign out',
    version: (version: string) => `Palisade ${version}`,
  },

  live: {
    live: 'Live',
    paused: 'Paused',
    connecting: 'Connecting',
    lost: 'Reconnecting',
    pause: 'Pause live updates',
    resume: 'Resume live updates',
    stale: (time: string) => `Last updated ${time}, reconnecting.`,
    staleNever: 'No answer from this host yet, trying again.',
    silent: 'No answer',
    silentSince: (host: string, time: string) => `${host} has not answered since ${time}.`,
    silentHelp: 'This page shows what was known then, and keeps trying.',
    consoleOf: (host: string) => `Console of ${host}`,
    pausedNote: 'Live updates are paused. What you see does not change until you resume.',
    newVersion: 'A new version of Palisade is installed.',
    reload: 'Reload',
  },

  license: {
    title: 'Licence',
    expiry: 'Expiry date',
    limit: 'Host limit',
    used: (n: number) => `(${n} in use)`,
    none: 'No licence: the cluster needs none, and has no host limit and no expiry date.',
    failed: 'The licence could not be loaded.',
    see: 'See the licence',
    expires: (day: string) => `The licence expires on ${day}.`,
    expired: (day: string) => `The licence expired on ${day}.`,
    over: (hosts: number, limit: number) =>
      `The cluster has ${hosts} hosts, and its licence allows ${limit}.`,
    joinUntil: (day: string) => `Hosts can join until ${day}.`,
    noJoin: 'No host can join.',
    protects: 'Protection goes on.',
  },

  cluster: {
    noLeader: 'The hosts cannot agree on changes just now; this page may be out of date.',
    noLeaderHelp:
      'Hosts keep blocking what they see themselves. Nothing can be changed from here until a majority of the hosts answers again.',
    noLeaderShort: 'The hosts cannot agree on changes just now',
    removed: 'This host was removed from the cluster.',
    removedHelp:
      'This page is out of date. Open the console of another host, and stop this one or let it join again with an empty data directory.',
    removedShort: 'This host was removed from the cluster',
    diverged: (names: string) => `The state of this host differed from the log (${names}).`,
    divergedHelp:
      'It was rebuilt and is right again. Keep the host’s data directory and log for a bug report. This notice stays until the host restarts.',
    lostShort: 'This host does not answer',
    silent: (names: string, n: number) => `${names} ${n === 1 ? 'does' : 'do'} not answer.`,
    silentHelp:
      'A host that is cut off keeps its blocks and protects itself, but gets no new blocks from the others.',
    itsServers: (host: string) => `Servers of ${host}`,
    watching: (names: string, n: number) => `${names} only ${n === 1 ? 'watches' : 'watch'}:`,
    watchingHelp: 'Attacks are recorded there, but not blocked.',
    watchingNoReason: 'the firewall is not in use.',
    hosts: 'Hosts',
    catchingUp: 'catching up',
    noAnswer: 'no answer',
    blocking: 'blocking',
    watchOnly: 'watch only',
    failing: 'firewall failing',
    unknownFirewall: 'firewall unknown',
    failingNow: (name: string) => `The firewall of ${name} refuses changes:`,
    failingHelp: 'Blocks do not reach its kernel.',
    failingNoReason: 'it gave no reason.',
    thisHost: 'this host',
    witness: 'witness',
    unknownSince: (time: string) => `unknown since ${time}`,
    lastHeard: (time: string) => `Last heard ${time}`,
    neverHeard: 'Not heard since this host was started',
    sentence: (n: number, blocking: number, unknown: number) =>
      `${many(n, 'host', 'hosts')}, ${blocking === n ? 'all blocking' : blocking === 0 ? 'none blocking' : `${count.format(blocking)} blocking`}${unknown === 0 ? '' : `, ${count.format(unknown)} unknown`}`,
  },

  protection: {
    title: 'Protected telephone systems',
    system: 'Telephone system',
    host: 'Host',
    result: 'Last test',
    passed: 'last passed',
    never: 'never passed',
    outcomes: {
      passed: 'protected',
      unprotected: 'not protected',
      unanswered: 'no answer',
      'silent-afterwards': 'no answer after the test',
    },
  },

  blocks: {
    title: 'Active blocks',
    port: (port: number) => `port ${port}`,
    atSystem: (system: string, isAroundPhones: boolean) =>
      `only at ${system}${isAroundPhones ? ', except its working phones' : ''}`,
    search: 'Search',
    type: 'Type',
    allTypes: 'All types',
    perPage: 'Rows',
    clear: 'Clear filters',
    reset: 'Reset',
    address: 'Address',
    why: 'Why',
    userAgent: 'User agent',
    unblocksIn: 'Unblocks in',
    hosts: 'Enforced on',
    actions: 'Actions',
    unblock: 'Unblock',
    selection: 'Selection',
    select: (name: string) => `Select ${name}`,
    selectAll: 'Select all on this page',
    selected: (n: number) => `${count.format(n)} selected`,
    clearSelection: 'Clear selection',
    unblockNamed: (address: string) => `Unblock ${address}`,
    fresh: (n: number) => `${count.format(n)} new since you opened this`,
    show: 'Show',
    nothing: 'Nothing matches.',
    failed: 'The list could not be loaded.',
    retry: 'Try again',
    permanent: 'permanent',
    permanentTitle: 'Denied until removed from the denylist',
    lifted: 'lifted',
    unblocked: 'unblocked',
    soon: 'about to end',
    onHosts: (n: number, total: number) => `${count.format(n)} of ${count.format(total)}`,
    onHostsTitle: (names: string) => (names === '' ? 'On no host' : `On ${names}`),
    unblocking: (n: number, total: number) =>
      `unblocking… ${count.format(n)}\u00a0of\u00a0${count.format(total)}\u00a0hosts`,
    unblockingFirst: 'unblocking…',
    byHand: 'by hand',
    page: (page: number, total: number) => `Page ${count.format(page)} of ${count.format(total)}`,
    previous: 'Previous',
    next: 'Next',
    pages: 'Pages of the list',
    goneBefore: (address: string) => `${address} was not blocked any more.`,
    unblockedToast: (address: string) => `${address} is unblocked. If it attacks again, it is blocked again.`,
    undo: (left: string) => `Undo: block again for ${left}`,
    undone: (address: string, left: string) => `${address} is blocked again, for ${left}.`,
    undoDenied: 'Undo: deny again',
    unblockedSeveral: (n: number) =>
      `${many(n, 'address is', 'addresses are')} unblocked. An address that attacks again is blocked again.`,
    undoSeveral: 'Undo: block again',
    blockedAgain: (n: number) => `${many(n, 'address is', 'addresses are')} blocked again.`,
    entries: (n: number) => many(n, 'entry', 'entries'),
    listed: {
      deny: (what: string) => `On the denylist: ${what}. Every host drops what comes from there.`,
      allow: (what: string) => `On the allowlist: ${what}. No host blocks what comes from there.`,
    },
    delisted: {
      deny: (what: string) => `Off the denylist: ${what}.`,
      allow: (what: string) => `Off the allowlist: ${what}.`,
    },
    didNotWork: (what: string) => `That did not work: ${what}`,
  },

  rules: {
    'bad-registrations': 'failed authentications',
    'blocked-user-agent': 'blocked user agent',
    'slow-guessing': 'slow guessing',
    'very-slow-guessing': 'very slow guessing',
    enumeration: 'enumeration of users',
    sweep: 'sweep over addresses',
    decoy: 'decoy address',
    'tool-fingerprint': 'fingerprint of an attack tool',
    'prefix-walk': 'probing of dialling prefixes',
    malformed: 'malformed messages',
    'request-rate': 'too many requests',
    'not-sip': 'not SIP',
    tftp: 'too many TFTP files',
    dns: 'too many DNS answers',
    'account-under-attack': 'account under attack',
    volume: 'unanswered registrations',
    'tls-sessions': 'short TLS sessions',
    'digest-leak': 'digest leak',
    'uri-injection': 'injection in a URI',
    'toll-fraud': 'toll fraud',
    'distributed-guessing': 'distributed guessing',
    flood: 'flood',
    reflection: 'reflected answers',
    'account-fraud': 'calls of a stolen account',
  } satisfies Record<Rule, string>,

  evidence: {
    unproven: 'unproven',
    proven: 'proven',
    corroborated: 'corroborated',
  } satisfies Record<Evidence, string>,

  evidenceTitle: {
    unproven: 'The sender could have been forged',
    proven: 'The sender repeated a value that was sent to its address only',
    corroborated: 'Proven, and confirmed by a second victim, host or block',
  } satisfies Record<Evidence, string>,

  sanctions: {
    'soft-block': 'soft block',
    block: 'block',
    permanent: 'denied',
  } satisfies Record<Sanction, string>,

  addressMenu: {
    open: (address: string) => `What to do with ${address}`,
    why: 'Why is it blocked, or not?',
    allow: 'Always allow',
    deny: 'Deny for good',
    attacks: 'Its attacks',
    copy: 'Copy the address',
    copied: (address: string) => `${address} is copied.`,
    allowed: (address: string) => `${address} is on the allowlist: no host blocks it.`,
    denied: (address: string) => `${address} is on the denylist: every host drops it.`,
    delisted: (address: string) => `${address} is off the list.`,
    undo: 'Undo',
  },

  ask: {
    no: 'Cancel',
    type: (name: string) => `Type ${name} to go on`,
  },

  harm: {
    title: 'This does more than it says',
    text: 'Nothing has changed yet. The host warns:',
    declined: 'Nothing was changed.',
  },

  lockOut: {
    title: 'This could lock you out',
    serverTitle: 'This cuts off one of your servers',
    server: (name: string, address: string) =>
      `${address} is the virtual server ${name} of this cluster. While it is blocked, its phones fail.`,
    yes: 'Do it anyway',
  },

  palette: {
    open: 'Search or jump to…',
    hint: 'Customer, server, user, account, number, address or page',
    customer: (name: string) => `Customer ${name}`,
    user: (email: string) => `User ${email}`,
    host: 'Host',
    incomplete: 'A part of the search has failed, so results may be missing.',
    account: (system: string, address: string) => `Account at ${system}, from ${address}`,
    failing: (account: string) => `${account} cannot register`,
    calls: (number: string) => `Calls of ${number}`,
    allSystems: 'All telephone systems',
    phones: (n: number, system: string) => `${many(n, 'phone', 'phones')} of ${system}`,
    found: 'Found',
    search: (text: string) => `Search the attack log for “${text}”`,
  },

  past: {
    label: 'You are looking at the past',
    onlyNow: 'This page shows the present, not the chosen moment',
    reading: 'The host is reading its log up to this moment',
    time: 'Moment',
    entry: (index: number) => `after entry ${count.format(index)} of the log`,
    entryBack: 'One entry back',
    entryOn: 'One entry on',
    dayBack: '−1 day',
    hourBack: '−1 h',
    hourOn: '+1 h',
    dayOn: '+1 day',
    readOnly: 'Nothing can be changed in the past',
    back: 'Back to now',
  },

  range: {
    label: 'Range of time',
    all: 'All that is kept',
    last: {
      '1h': 'Last hour',
      '24h': 'Last 24 hours',
      '7d': 'Last 7 days',
      '30d': 'Last 30 days',
      '90d': 'Last 90 days',
    },
    own: 'From … to …',
    from: 'From',
    to: 'to',
  },

  /**
   * The label of the button that shows a host's own words. If it is empty, they are shown at once.
   */
  original: '',
  hostSays: 'The host says:',
  copy: 'Copy',
  copied: 'Copied',
  shownOnce: {
    warning: 'This is shown only once. Copy it now.',
    notCopied: 'The browser did not copy it. Select the text and copy it.',
    done: 'Done',
  },

  userAgent: {
    known: 'Known attack tool',
    none: 'none given',
  },

  notFound: {
    title: 'There is no such page',
    text: 'The address may be mistyped, or the page belongs to a newer version.',
    closed: 'Your role does not open this page',
    needs: (privilege: string) => `It needs the privilege ${privilege}. Ask an administrator.`,
    home: 'To the overview',
    start: 'To your start page',
  },

  failure: {
    unreachable: 'This host does not answer.',
    requestId: (id: string) => `request ${id}`,
    /** Codes for which the console has a better text than the API. */
    byCode: {
      no_leader:
        'The hosts cannot agree on changes just now. Nothing was changed; try again in a few seconds.',
      outcome_unknown: 'The host cannot tell whether that took effect. Trying again is safe.',
      busy: 'This host is busy. Nothing was changed; try again.',
    } as Record<string, string | undefined>,
  },

  time: {
    justNow: 'just now',
  },
};
