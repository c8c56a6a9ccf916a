import { count, many } from '../counts';

export const feeds = {
  results: (n: number) => many(n, 'feed', 'feeds'),
  subscribe: 'Subscribe',
  caption: 'Blocklists of others that this cluster follows',
  feed: 'Feed',
  mode: 'Mode',
  modeOf: (name: string) => `Mode of ${name}`,
  modes: { enforce: 'Block', observe: 'Only observe', off: 'Off' },
  modeTitles: {
    enforce: 'Every host drops the addresses that the feed lists',
    observe: 'Nothing is dropped; the page of an address says which feeds list it',
    off: 'The feed is not used',
  },
  file: 'File',
  entries: (n: number) => many(n, 'entry', 'entries'),
  leftOut: (n: number) => `${many(n, 'line', 'lines')} left out`,
  leftOutTitle: 'Unreadable, too wide, or of addresses that are never blocked',
  fetched: 'fetched',
  noFile: 'no file yet',
  expired: 'too old: it is not used any more',
  usedUntil: (time: string) => `Used until ${time}, if no new file comes`,
  failing: 'No new file since',
  refresh: 'Refresh',
  refreshNamed: (name: string) => `Refresh ${name}`,
  refreshTitle: 'Fetches the file at once, and accepts it even if its length changed much',
  refreshing: (name: string) => `${name} is being fetched.`,
  change: 'Change',
  changeNamed: (name: string) => `Change ${name}`,
  changed: (name: string) => `${name} is changed.`,
  unsubscribe: 'Unsubscribe',
  unsubscribeNamed: (name: string) => `Unsubscribe from ${name}`,
  unsubscribed: (name: string) =>
    `${name} is not followed any more; addresses that only this feed listed are unblocked.`,
  erasesUrl: 'Its address is erased. To follow it again, you need the whole address.',
  subscribed: (name: string) => `${name} is followed, and being fetched.`,

  none: 'No blocklist of others is followed.',
  noneHelp:
    'A feed is a list of attackers that somebody publishes. Feeds decide last: they never touch what you allow, your hosts, or people who are signed in.',

  form: {
    title: 'Subscribe to a feed',
    name: 'Name',
    nameHint: 'Lower-case letters, digits and hyphens, for example spamhaus-drop',
    nameWrong: 'The name may have small letters, digits and hyphens only',
    url: 'Address of the list',
    urlHint:
      'Begins with https://. It is stored sealed, and only its host is shown afterwards. For another address, subscribe again.',
    urlWrong: 'Enter the address of the list first',
    lasts: 'A file is used for',
    lastsHint: 'If no new one comes. A new one is looked for 24 times in that time, at most once an hour.',
    lengths: { 21600: '6 hours', 86400: '1 day', 604800: '7 days', 2592000: '30 days' } as Record<
      number,
      string
    >,
    seconds: (n: number) => many(n, 'second', 'seconds'),
    save: 'Save',
  },

  own: {
    title: 'What this cluster offers to others',
    text: 'The addresses that it blocks after a proven attack, one a line, always up to date: for your other firewalls, or for partners. It leaves out addresses that could be forged, and those that were denied or allowed by hand.',
    now: (n: number) => `${count.format(n)} now`,
    open: 'Open the list',
    copy: 'Copy its address',
    copied: 'The address of the list is copied.',
    subscribers: 'Programs that cannot sign in may read it from the networks in each host’s configuration:',
  },
};
