import type { Sanction } from '../../../lib/dto';
import { count, many } from '../counts';

export const lists = {
  results: (n: number) => many(n, 'entry', 'entries'),
  resultsFiltered: (n: number) => `${many(n, 'entry', 'entries')} found`,
  searchHint: 'Address, network or note',
  sort: 'Order',
  sorts: {
    '-since': 'Newest first',
    since: 'Oldest first',
    expires: 'First to end',
    network: 'By network',
  },
  add: 'Add',
  import: 'Import a file',
  export: 'Export',
  exportTitle: 'The whole list as a CSV file, which can be imported again',

  network: 'Network',
  addresses: 'Addresses',
  note: 'Note',
  by: 'By',
  since: 'Since',
  expires: 'Time left',
  never: 'no end',
  afterBlocks: 'after too many blocks',
  attacksFrom: (network: string) => `Attacks from ${network}`,
  /** The entry of the other list that decides instead. */
  overruled: {
    deny: { whole: 'No effect: the allowlist has', part: 'Not for all of it: the allowlist has' },
    allow: { whole: 'No effect: the denylist has', part: 'Not for all of it: the denylist has' },
  },
  edit: 'Change',
  editNamed: (network: string) => `Change ${network}`,
  remove: 'Remove',
  removeNamed: (network: string) => `Remove ${network}`,
  gone: 'removed',
  caption: { deny: 'Networks that every host drops', allow: 'Networks that no host blocks' },

  empty: {
    deny: 'Nobody is denied by hand.',
    allow: 'Nobody is allowed by hand.',
  },
  emptyHelp: {
    deny: 'Every host drops all packets from the networks on this list, for good or until a time that you choose.',
    allow: 'No host blocks the networks on this list, whatever they do: your trunks, offices and monitoring.',
  },
  order: 'The first of these that matches an address decides:',
  orders: [
    'Never blocked: the hosts of the cluster and special addresses',
    'The allowlist and the denylist: the smallest network decides, and of equal ones the allowlist',
    'The rules, which block attackers',
    'Feeds, then countries',
  ],

  form: {
    title: { deny: 'Deny networks', allow: 'Always allow networks' },
    networks: 'Addresses or networks, one a line',
    networksHint: 'For example 203.0.113.9 or 198.51.100.0/24. A note may follow behind #.',
    until: 'Ends',
    note: 'Note',
    noteHint: 'The reason, for other administrators. May be empty.',
    submit: { deny: 'Deny', allow: 'Always allow' },
    nothing: 'No line has an address that can be added',
    covers: (addresses: string) => `${addresses} in all`,
  },
  edition: {
    title: (network: string) => `Change ${network}`,
    submit: 'Save',
    saved: (network: string) => `${network} is changed.`,
  },
  until: {
    never: 'Never',
    after: { 3600: 'In 1 hour', 86_400: 'In 1 day', 604_800: 'In 7 days', 2_592_000: 'In 30 days' } as Record<
      number,
      string
    >,
    own: 'At a time that you choose',
    time: 'Time',
  },
  addressCount: (text: string, n: number) => `${text} ${n === 1 ? 'address' : 'addresses'}`,

  file: {
    title: { deny: 'Import networks to deny', allow: 'Import networks to allow' },
    choose: 'File',
    hint: 'Text, CSV, JSON, or the output of fail2ban, ipset, nft, iptables, ufw, CrowdSec or RouterOS. Nothing is removed from the list.',
    set: 'Only this set',
    setHint: 'If the file has several sets, jails or address lists. Empty: all of them.',
    form: (form: string) => `Read as ${form}`,
    doubtful: 'Also import private networks and host addresses with a prefix',
    comparing: 'Comparing the file with the list…',
    submit: (n: number) => (n === 0 ? 'Nothing to import' : `Import ${many(n, 'entry', 'entries')}`),
    busy: 'Importing…',
    done: (n: number) => `${many(n, 'entry is', 'entries are')} imported.`,
  },
  effect: {
    new: (n: number) => `${count.format(n)} new`,
    changed: (n: number) => `${count.format(n)} changed`,
    unchanged: (n: number) => `${count.format(n)} on the list already`,
    leftOut: (n: number) => `${count.format(n)} left out`,
    line: (n: number) => `Line ${count.format(n)}`,
    first: (n: number) => `The first ${count.format(n)}:`,
    server: (name: string) =>
      `The address of the virtual server ${name} is among them. You will be asked again.`,
    lockOut: 'The address from which you are connected is among them. You will be asked again.',
  },

  /** The page of the active blocks. */
  blocks: {
    results: (n: number) => many(n, 'address', 'addresses'),
    resultsFiltered: (n: number) => `${many(n, 'address', 'addresses')} found`,
    searchHint: 'Address, network or user agent',
    add: 'Block an address',
    hits: 'Hits',
    strikes: 'Blocks',
    since: (zone: string) => `Since (${zone})`,
    kind: 'Kind',
    allKinds: 'All kinds',
    kinds: { 'soft-block': 'Soft', block: 'Dynamic', permanent: 'Permanent' } satisfies Record<
      Sanction,
      string
    >,
    country: 'Country',
    allCountries: 'All countries',
    countryChoice: (name: string, n: number) => `${name} (${count.format(n)})`,
    networkRefused: 'The rules blocked this network: only single addresses can be unblocked',
    none: 'No address is blocked now.',
    noneHelp:
      'An attacker appears here within a second of being blocked, and leaves again when the time is over.',
    strikesOf: (n: number, threshold: number) => `${count.format(n)} of ${count.format(threshold)}`,
    strikesTitle: (n: number, threshold: number) =>
      `Block number ${count.format(n)} of this address; after ${count.format(threshold)} it is denied permanently`,
    strikesNone: 'does not count',
    notApplicable: 'not applicable',
    caption: 'Addresses that are blocked now, newest first',
    blockedToast: (address: string) => `${address} is blocked.`,
    undoBlock: 'Undo: unblock',
  },

  blockForm: {
    title: 'Block an address',
    address: 'Address',
    addressHint: 'IPv4 or IPv6, for example 203.0.113.9',
    addressWrong: 'That is not an IP address.',
    duration: 'For',
    note: 'Note',
    noteHint: 'The reason, for other administrators. May be empty.',
    submit: 'Block',
    busy: 'Blocking…',
    cancel: 'Cancel',
    lockOut: 'Block it anyway',
    lockOutWarning: (address: string) =>
      `${address} is the address from which you are connected. Blocking it can lock you out of this console.`,
    durations: [
      { seconds: 600, text: '10 minutes' },
      { seconds: 3600, text: '1 hour' },
      { seconds: 14_400, text: '4 hours' },
      { seconds: 86_400, text: '24 hours' },
      { seconds: 604_800, text: '7 days' },
    ],
  },
};
