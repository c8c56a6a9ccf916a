/** The protection of a customer's own systems, in English. */
import { many } from '../counts';

export const ownProtection = {
  about: 'What you change here applies to your own telephone systems only.',
  noCustomer: 'You may not see the protection of any customer.',

  youAreBlocked: (address: string) => `Your address ${address} is blocked.`,
  phonesHere: 'Phones at this address cannot reach your telephone systems.',
  askProvider: 'Only your provider can change this.',
  unblocked: (address: string) =>
    `${address} is unblocked. If a phone there keeps sending a wrong password, it is blocked again.`,
  attack: (rule: string, system: string) => `It attacked ${system}: ${rule}.`,
  causes: {
    'passwords-elsewhere': 'It sent wrong passwords to a system that is not yours.',
    'attack-elsewhere': 'It attacked a system that is not yours.',
    provider: 'Your provider has blocked it.',
  } as Record<string, string>,
  reasons: {
    denied: 'It is on your denylist.',
    country: 'Your choice of countries shuts it out.',
    'provider-denied': 'It is on your provider’s denylist.',
    'provider-country': 'Your provider shuts out its country.',
    blocklist: 'It is on a public blocklist. Your allowlist would let it in.',
  } as Record<string, string>,

  lines: {
    title: 'Devices with stale credentials',
    advice:
      'A phone or another device keeps trying these accounts with a password that is refused. Enter the current password in the device, or remove the account from it.',
    account: 'Account',
    system: 'Telephone system',
    seen: 'Last noted',
  },

  offices: {
    title: 'Your offices',
    none: 'None of your offices is blocked.',
    about: 'Your phones have worked from these addresses. Fix the cause first, then unblock them.',
    wrongPasswords: (n: number, system: string) =>
      `It failed to register ${many(n, 'time', 'times')} at ${system}: check the passwords of the phones there.`,
  },
  attackers: {
    title: 'Attackers',
    none: 'No attacker is blocked at present.',
    about: 'None of your phones has worked from these addresses. Leave them blocked: you need to do nothing.',
    wrongPasswords: (n: number, system: string) =>
      `It tried ${many(n, 'wrong password', 'wrong passwords')} at ${system}.`,
  },
  anyway: 'Unblock anyway',
  anywayHelp:
    'None of your phones has worked from this address. An attacker who guesses a password can make calls at your cost. Go on only if you know that the address is your own, such as that of a new office.',
  address: 'Address',
  reason: 'Reason',
  blocked: (port: number | null, until: string | null) =>
    `${port === null ? 'Blocked' : `Port ${port} is blocked`}${until === null ? '' : ` until ${until}`}`,
  states: {
    unblocked: 'Unblocked for your systems',
    allowed: 'On the allowlist',
    denied: 'On your denylist',
    'provider-denied': 'On the provider’s denylist',
  } as Record<string, string>,

  attacks: 'Attacks',
  noAttacks: 'No attack was seen.',
  csv: 'Download as CSV',
  from: 'From',
  kind: 'Kind',
  system: 'Telephone system',
  time: 'Time',

  lists: {
    allow: {
      add: 'Allow addresses',
      about:
        'An allowed address reaches your systems even when it sends wrong passwords. Your provider’s denylist still applies.',
    },
    deny: { add: 'Deny addresses', about: 'A denied address reaches no port of your systems.' },
  },
  empty: 'The list is empty.',
  networks: 'Addresses',
  networksHint: 'One on each line, such as 203.0.113.7 or 203.0.113.0/24.',
  note: 'Note',
  until: 'Ends',
  never: 'never',
  howLong: 'For how long',
  untilRemoved: 'Until it is removed',
  days: (n: number) => many(n, 'day', 'days'),

  countries: 'Countries',
  chooseCountries: 'Choose countries',
  policy: 'Who reaches your systems',
  policies: {
    off: 'All countries',
    allow: 'Only these countries',
    deny: 'All countries but these',
  } as Record<string, string>,
  countriesHelp: 'This applies to SIP. Put a carrier from another country on your allowlist.',
  findCountry: 'Find a country',
  noDatabase: 'Your provider has no database of countries, so no address is shut out yet.',
  countriesSaved: 'The countries are saved.',
};
