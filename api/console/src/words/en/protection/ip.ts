import type { Explanation } from '../../../lib/dto';
import { count, many } from '../counts';

type NoteKind = Explanation['notes'][number]['kind'];

export const ip = {
  wrong: (text: string) => `“${text}” is not an IP address`,
  wrongHelp:
    'One looks like 203.0.113.9 or 2001:db8::1. A network has no page of its own; the attack log finds its attacks.',
  searchInstead: (text: string) => `Search the attack log for “${text}”`,
  port: (port: number) => `port ${port}`,
  server: (name: string) => `virtual server ${name} of this cluster`,
  system: (name: string) => `telephone system ${name}`,
  openServer: 'Open the server',
  allPorts: 'All ports',
  attacksSince: (n: number, time: string) => `${many(n, 'attack', 'attacks')} since ${time}`,
  failed: 'This address could not be looked up.',

  /** The verdict; with the time that is left, where it ends by itself. */
  verdicts: {
    'never-block': 'Never blocked',
    allowed: 'Always allowed',
    denied: 'Denied for good',
    blocked: 'Blocked',
    'soft-blocked': 'Blocked on the SIP ports',
    free: 'Not blocked',
  } satisfies Record<Explanation['decision'], string>,
  forAnother: (verdict: string, left: string) => `${verdict} for another ${left}`,
  ending: (verdict: string) => `${verdict}, about to end`,
  /** Returns the reason for the verdict, or null to show the API's own English sentence. */
  reason: (_explanation: Explanation): string | null => null,
  /** Other texts for reasons that the API gives. */
  passed: {} as Record<string, ((ports: number) => string) | undefined>,
  unknown: 'Nothing is known of this address: no host has seen an attack from it.',
  behind: 'This host has not caught up with the cluster: what it says may be old.',

  actions: 'What to do with this address',
  unblock: 'Unblock',
  isFree: 'Not blocked',
  allow: 'Always allow',
  isAllowed: 'Always allowed',
  deny: 'Deny for good',
  isDenied: 'Denied for good',
  /** What helps where unblocking would not. */
  kept: {
    network: (network: string) => `Allow this address, or take ${network} off the denylist.`,
    feeds: 'Allow this address to make an exception from the feeds.',
    countries: 'Allow this address to make an exception from its country.',
  },
  protected: 'An address that is never blocked needs no list',

  chain: 'How the verdict was reached',
  chainLead: 'The first step that applies decides.',
  decides: 'decides',
  notReached: 'Not evaluated:',
  steps: {
    'never-block': 'Addresses that are never blocked',
    lists: 'Allowlist and denylist',
    'narrow-block': 'Blocks of single ports',
    block: 'Blocks for a time',
    permanent: 'Denied after too many blocks',
    feeds: 'Blocklist feeds',
    countries: 'Countries',
    accept: 'Everything else is let in',
  } satisfies Record<Explanation['step'], string>,

  enforced: 'Where it is enforced',
  enforcedBy: {
    drops: 'drops it',
    spares: 'never blocks it',
    notYet: 'not yet',
    watches: 'only watches',
    silent: 'no answer',
    failing: 'its firewall refuses changes',
    unknown: 'unknown',
  },

  blocks: 'Its blocks',
  attacks: 'Latest attacks',
  allAttacks: (n: number) => `All ${count.format(n)}`,
  victims: 'What it attacked',
  notes: 'Noted',
  noteKinds: {
    'stale-credential': 'A device with stale credentials keeps trying an old password',
    'spoof-suspected': 'Other senders seem to forge packets with this address',
    'rule-observed':
      'A rule was triggered without a block: it only observes, or this is a protected telephone system or a business partner',
    'victim-silent': 'The telephone system does not answer it',
    'account-under-attack': 'Many sources try the password of one account',
    'call-from-unknown': 'A call from an unknown source was answered',
    'business-partner': 'A carrier or a telephone system that a protected one works with',
    monitoring: 'It only checks whether telephone systems answer',
    'target-under-attack': 'Many sources attack one telephone system together',
    'certificate-refused': 'Clients refuse the certificate of the server',
    'too-many-phones': 'A sensor’s list of phones is full, and this telephone system holds most of it',
  } satisfies Record<NoteKind, string>,

  timeline: 'What happened',
  timelineShows: 'Show',
  timelineAll: 'Everything',
  timelineDecisions: 'Without attacks',
  timelineNone: 'Nothing yet.',
  allEvents: 'All its events',
  attacksInRow: (n: number, isCut: boolean) =>
    isCut ? `${count.format(n)} attacks and more` : many(n, 'attack', 'attacks'),
  then: 'The console then',
  events: {
    AttackObserved: 'Attack',
    StrikesCounted: 'Counted over all hosts',
    NoteObserved: 'Noted',
    StandingSeen: 'Reported as a known source',
    PhonesSpared: 'Working phones spared',
    StandingRemoved: 'Removed from the known sources',
    AddressBlocked: 'Blocked',
    AddressReleased: 'Unblocked',
    AddressDenied: 'Denied for good',
    AddressAllowed: 'Always allowed',
    AddressDelisted: 'Taken off a list',
  } as Record<string, string | undefined>,

  audit: 'Who changed it?',
  copy: 'Copy for a ticket',
  copied: 'The text is copied.',
  notCopied: 'The browser did not allow copying.',
};
