/** Standing at telephone systems, in English. */
import { many } from './counts';

export const partners = {
  standing: 'Standing',
  about:
    'A source has standing at a telephone system if accounts work from it, or if it is a trunk or a business partner of that system. Standing raises its budget of wrong passwords there, and never removes it.',
  results: (n: number) => many(n, 'entry', 'entries'),
  searchHint: 'Address, telephone system or customer',
  allKinds: 'Every reason',
  kinds: { accounts: 'Working accounts', trunk: 'Trunks', partner: 'Business partners', removed: 'Removed' },
  caption: 'Sources with standing, by address',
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
  removeNamed: (address: string) => `Remove the standing of ${address}`,
  question: (address: string) => `Remove the standing of ${address}?`,
  questionMore:
    'It loses its standing at all telephone systems, and cannot become a business partner for 30 days. This cannot be undone. Accounts that work from it, and a trunk, give it standing again.',
  removed: (address: string) => `${address} has no standing any more.`,
  showList: 'Show in the list of partners',
  none: 'No source has standing yet.',
  noneMore: 'A source appears here once a phone works from it, or a telephone system works with it.',
};
