import { count, many } from '../counts';

export const firewall = {
  title: 'Firewall settings',
  everywhere: 'The same on all hosts',
  failed: 'The settings could not be loaded.',
  none: 'none',
  never: 'never',
  add: 'Add',
  remove: (name: string) => `Remove ${name}`,

  parts: { blocking: 'Blocking', rules: 'Rules', countries: 'Countries', preview: 'Preview' },

  fields: {
    mode: 'Mode',
    preset: 'Preset',
    sipPorts: 'SIP ports',
    badRegistrations: 'Failed authentications a minute',
    blockTime: 'Block time',
    threshold: 'Blocks before a permanent one',
    scope: 'What a block closes',
    userAgents: 'Blocked user agents',
    quorum: 'Feeds that must agree',
    webhook: 'Webhook',
    countries: 'Countries',
  },

  about: {
    mode: 'Attacks are found and shown in both modes.',
    preset: 'Sets limits, block times, user agents and rules together. Nothing changes until you save.',
    sipPorts: 'Where your telephone systems expect SIP, over UDP and TCP.',
    badRegistrations: 'This many failed authentications from one address within a minute count as an attack.',
    blockTime: 'How long an attacker is blocked: the first time, the second, and so on.',
    threshold:
      'An address that is blocked more often than this within 30 days goes on the denylist. 0: never.',
    scope: 'For addresses that are proven to attack. Others lose the SIP ports for a few minutes only.',
    userAgents:
      'Names that attack tools send. They are compared by whole words at the start of the name, in upper and lower case as written.',
    quorum: 'How many of the feeds that you follow must list an address before it is dropped.',
    countries: 'Closes the signalling ports to whole countries, on every host.',
  },

  right: {
    sipPorts: 'Write ports from 1 to 65535 or ranges, such as 5060, 5080-5090. At most 64.',
    badRegistrations: 'Choose a number from 1 to 1000.',
    blockTime: 'Write up to 16 times from 1 min to 365 d, such as 1 h, 4 h, 1 d.',
    threshold: 'Choose a number from 0 to 32.',
    quorum: 'Choose a number from 1 to 16.',
    countries: 'Choose at least one country: otherwise no one would get through.',
  },

  modes: {
    block: { name: 'Block', about: 'Attackers are blocked on all hosts.' },
    watch: { name: 'Only watch', about: 'Everything is decided and shown, and nothing is dropped.' },
  },

  presets: {
    standard: { name: 'Standard', about: 'All rules, and longer blocks for attackers who return.' },
    'sipprot-compat': {
      name: 'Like sipPROT',
      about: 'Its four rules; blocks of one hour, the fourth for good.',
    },
  },
  ownPreset: 'Your settings are like neither of them.',

  scopes: {
    signalling: {
      name: 'Signalling',
      about: 'The ports of SIP, DNS, TFTP and HTTP. Calls of others behind the same address go on.',
    },
    servers: { name: 'Servers', about: 'Those, and all other ports of the virtual servers.' },
    everything: { name: 'Everything', about: 'All ports.' },
  },

  steps: (steps: string[]) => {
    const last = steps.at(-1) ?? '';
    return steps.length === 1
      ? `Always ${last}.`
      : `First ${steps.slice(0, -1).join(', then ')}; from then on ${last} each time.`;
  },
  permanentAfter: (n: number) =>
    n === 0 ? 'No block is permanent by itself.' : `Block number ${count.format(n + 1)} is permanent.`,

  agents: {
    hint: 'sipvicious',
    attacks: 'Its attacks',
    invisible: 'This name has invisible characters. Type it again without them.',
    full: (n: number) => `The limit is ${count.format(n)} names. Remove one first.`,
  },

  rulesAbout:
    'An observed rule records attacks and blocks no one. If a rule blocks a legitimate source, set it to Observed, or put the address on the allowlist.',
  ruleAttacks: 'Attacks that this rule found',
  ruleNamed: (rule: string) => `Rule “${rule}”`,
  ruleCount: (n: number) => many(n, 'rule', 'rules'),
  ruleModes: { off: 'Off', observe: 'Observed', 'stop-new': 'New ones stopped', enforce: 'Enforced' },
  ruleGroups: {
    passwords: 'Guessed passwords',
    tools: 'Attack tools',
    scans: 'Scans',
    calls: 'Calls at your expense',
    load: 'Too much traffic',
    services: 'TFTP and DNS',
  },
  finds: {
    'bad-registrations': 'Many failed authentications within a minute. You set how many under “Blocking”.',
    'slow-guessing': '30 failed authentications within an hour.',
    'very-slow-guessing': '60 failed authentications within a day.',
    'account-under-attack': 'Many addresses that try one account.',
    'distributed-guessing': 'Many addresses that each fail a few times at one telephone system.',
    volume: 'Many registrations that get no answer.',
    'digest-leak': 'Callers who ask a telephone system for the hash of its password.',
    'blocked-user-agent': 'A name from the list of blocked user agents.',
    'tool-fingerprint': 'Messages in a form that only attack tools write, whatever they call themselves.',
    decoy: 'Packets to addresses or users that exist only to catch attackers.',
    'uri-injection': 'Database or shell commands in a user name.',
    enumeration: 'Requests for many users, to find out which exist.',
    sweep: 'The same requests to several of your addresses.',
    malformed: 'Many messages that cannot be read.',
    'not-sip': 'Other protocols on connections to a SIP port.',
    'tls-sessions': 'Many empty TLS sessions. Load balancers test servers that way.',
    'prefix-walk': 'One number, called with several dialling prefixes.',
    'toll-fraud': 'Calls from unknown sources to far destinations.',
    'account-fraud':
      'Unusually many foreign or premium calls of a system. By default, new costly destinations are then stopped; if the rule is enforced, all foreign ones.',
    'request-rate': 'More than five requests a second without a password.',
    flood: 'More new addresses at one telephone system than it can have callers.',
    reflection: 'DNS answers that no one asked for.',
    tftp: 'More than ten configuration files a minute: someone looks for passwords of phones.',
    dns: 'More than 20 DNS queries a second.',
  },

  policies: {
    off: { name: 'All get through', about: 'No country is blocked.' },
    deny: { name: 'Block some', about: 'The countries that you choose are blocked.' },
    allow: {
      name: 'Only let some through',
      about: 'All countries are blocked except those that you choose.',
    },
  },
  countriesAre: {
    deny: (names: string) => `${names} blocked`,
    allow: (names: string) => `only ${names} allowed`,
  },
  noCountry: 'none chosen yet',
  picker: {
    deny: {
      name: 'Countries to block',
      about: 'Type a name and press Enter, or tick the countries.',
      chosen: 'Blocked',
    },
    allow: {
      name: 'Countries to let through',
      about: 'Type a name and press Enter, or tick the countries. Do not forget your own.',
      chosen: 'Allowed',
    },
    hint: 'Name or two letters',
    busiest: 'Most attacks come from:',
    found: (n: number) => (n === 0 ? 'No country has this name.' : many(n, 'country', 'countries')),
    attacks: (n: number) => many(n, 'attack', 'attacks'),
  },
  carriers: {
    name: 'Carriers and customers abroad',
    about:
      'Allowed addresses get through from every country. So do phones and carriers of the last 24 hours, and everyone who is signed in here.',
    note: 'gets through from every country',
    wrong: 'Write an address such as 203.0.113.9, or a network such as 203.0.113.0/24.',
    open: 'Open the allowlist',
    kept: '– what you have changed here is kept until you come back.',
  },
  database: {
    name: 'Country database',
    about:
      'Tells the country of an address. All hosts use the same one. Nothing is updated by itself; DB-IP publishes a new one each month.',
    built: (day: string) => `Published on ${day}`,
    by: (name: string) => `(chosen by ${name})`,
    old: 'It is old: some addresses have another country by now.',
    none: 'This host has no country database, so it cannot block countries. Fetch one, or upload a file.',
    fetch: 'Fetch the newest',
    fetching: 'Fetching…',
    upload: 'Upload a file…',
    uploading: 'Uploading…',
    file: 'Country database, an .mmdb file',
    replaced: 'The new country database is in use.',
    differs: 'Many addresses would change their country',
    anyway: 'Use it anyway',
  },
  trial: {
    title: 'This could lock you out',
    text: (affected: string) =>
      `These countries would cut off ${affected}. You can try them for two minutes: unless you keep them, the earlier countries then return by themselves.`,
    self: (address: string, country: string) => `your own address ${address} (${country})`,
    sessions: (n: number) => many(n, 'other person who is signed in', 'others who are signed in'),
    phones: (n: number) =>
      many(n, 'phone or carrier of the last 24 hours', 'phones and carriers of the last 24 hours'),
    yes: 'Try for two minutes',
    label: 'These countries are on trial.',
    left: (time: string) => `The earlier ones return in ${time}.`,
    over: 'The earlier ones return now.',
    keep: 'Keep',
    byItself: 'It ends by itself.',
    begun: 'Saved. The countries are on trial: keep them within two minutes.',
    kept: 'The countries are kept.',
  },

  unsaved: 'Unsaved changes',
  changes: (n: number) => (n === 1 ? 'This would change:' : `${count.format(n)} things would change:`),
  instead: (now: string, before: string) => `${now} instead of ${before}`,
  with: (names: string) => `with ${names}`,
  without: (names: string) => `without ${names}`,
  others: (n: number) => many(n, 'other', 'others'),
  otherOrder: 'in another order',
  theirs: 'Someone else has changed this meanwhile:',
  onTop: 'Your changes are kept on top. Look at them again, then save.',
  save: 'Save',
  saving: 'Saving…',
  discard: 'Discard',
  saved: 'Saved. It applies on all hosts.',
  undo: 'Undo',
  undone: 'The earlier settings are back.',
  undoTooLate: 'Not undone: the settings have been changed again since.',

  previewed: {
    back: 'Look back',
    busy: 'Working it out…',
    unchanged:
      'You have changed nothing yet. Change a setting, and see here which addresses it would have blocked.',
    lead: (range: string) => `${range} with these settings:`,
    counts: {
      blocked: (n: number) => `${many(n, 'more address', 'more addresses')} blocked`,
      spared: (n: number) => `${many(n, 'address', 'addresses')} not blocked`,
      harder: (n: number) => `${many(n, 'address', 'addresses')} blocked for longer`,
      milder: (n: number) => `${many(n, 'address', 'addresses')} blocked for less`,
    },
    phones: (n: number) => `${count.format(n)} of them registered as a phone`,
    noPhones: 'none of them registered as a phone',
    nothing: 'nothing would have been different.',
    judged: (n: number, since: string, until: string) =>
      `${many(n, 'observation', 'observations')} from ${since} to ${until}.`,
    limits: 'Countries, feeds and SIP ports are not part of this.',
    erased: (n: number) => `${many(n, 'older observation is', 'older observations are')} erased already.`,
    caption: 'Addresses that the two settings treat differently, phones first',
    change: 'Difference',
    was: 'Now',
    would: 'With the changes',
    notBlocked: 'not blocked',
    phone: 'registered as a phone',
    changes: {
      blocked: 'blocked',
      spared: 'not blocked any more',
      harder: 'blocked for longer',
      milder: 'blocked for less',
    },
    first: (n: number, total: number) => `The first ${count.format(n)} of ${count.format(total)} addresses.`,
  },
};
