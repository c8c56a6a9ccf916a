import { many } from '../counts';

export const knownSources = {
  knownSource: 'Known source',
  about:
    'A source is known at a telephone system if accounts work from it, or if it is a trunk or a business partner of that system. A known source has a higher rate limit for failed authentications there, but is never exempt from it.',
  results: (n: number) => many(n, 'entry', 'entries'),
  searchHint: 'Address, telephone system or customer',
  allKinds: 'Every reason',
  kinds: { accounts: 'Working accounts', trunk: 'Trunks', partner: 'Business partners', removed: 'Removed' },
  caption: 'Known sources, by address',
  source: 'Source',
  system: 'Telephone system',
  allSystems: 'All',
  why: 'Why',
  since: 'Last reported',
  until: 'Until',
  untilTime: (time: string) => `until ${time}`,
  /** Sensors count up to eight. */
  accounts: (n: number, port: number | null) =>
    `${n < 8 ? many(n, 'account works', 'accounts work') : '8 or more accounts work'} from it${port === null ? '' : `, several from port ${port}`}`,
  trunk: 'Trunk: the system answers its calls',
  partner: 'Business partner: the system registers there, calls it or sends it OPTIONS',
  removedBy: (by: string) => `Removed by ${by}; cannot become a business partner`,
  remove: 'Remove',
  removeNamed: (address: string) => `Remove ${address} from the known sources`,
  question: (address: string) => `Remove ${address} from the known sources?`,
  questionHelp:
    'It becomes an unknown source at all telephone systems, and cannot become a business partner for 30 days. This cannot be undone. Accounts that work from it, or a trunk, make it known again.',
  removed: (address: string) => `${address} is no longer a known source.`,
  showList: 'Show in the list of known sources',
  none: 'There is no known source yet.',
  noneHelp: 'A source appears here once a phone works from it, or a telephone system works with it.',
};
