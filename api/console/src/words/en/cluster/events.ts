import { count, many } from '../counts';

/** What a sentence about an event needs: its fields, and the names of hosts and rules. */
export interface EventContext {
  field: (field: string) => string;
  host: (id: string) => string;
  rule: (name: string) => string;
}

export const events = {
  title: 'Events',
  about: 'Everything that happened, in order. Nothing is ever changed afterwards.',

  past: 'See the whole console as it was',
  hourAgo: 'An hour ago',
  yesterday: 'Yesterday at noon',
  weekAgo: 'A week ago',
  moment: 'Another moment',
  begins: (time: string) => `The log begins at ${time}`,
  openConsole: 'Open the console then',
  openLog: 'Show only the events up to then',

  kind: 'What',
  kinds: {
    all: 'Everything',
    attacks: 'Attacks',
    blocks: 'Blocks',
    lists: 'Lists and feeds',
    settings: 'Settings',
    hosts: 'Hosts',
    servers: 'Virtual servers',
    copies: 'Routine replication',
    alerts: 'Alerts',
    access: 'Sign-ins',
    mail: 'Mail and webhook',
    log: 'Upkeep of the log',
  },
  source: 'Address, server, customer or host',
  sourceWrong: (text: string) => `“${text}” is not a whole address or network yet.`,
  host: 'Host',
  allHosts: 'All hosts',

  entry: 'Number',
  time: 'Time',
  happened: 'What happened',
  by: 'By',
  on: (host: string) => `on ${host}`,
  actions: 'Actions',
  caption: 'Entries of the log, newest first',
  more: (n: number) => `and ${many(n, 'more event', 'more events')}`,
  open: (index: number) => `Entry ${count.format(index)}`,
  then: (index: number) => `The console after entry ${count.format(index)}`,
  before: 'The console before it',
  after: 'The console after it',
  copy: 'Copy as text',
  copied: (index: number) => `Entry ${count.format(index)} is copied.`,
  observed: 'observed',
  erased: 'Its details were erased when their retention ended.',
  command: 'Command',

  /**
   * Sentences by kind of event. The hosts write English; what another language lacks stays English.
   */
  sentences: {} as Partial<Record<string, (event: EventContext) => string | null>>,

  older: 'Older',
  newest: 'Back to the newest',
  start: 'This is the first entry.',
  none: 'Nothing has happened yet.',
  searching: 'Searching the log…',
  partial: 'Much of the log was searched without a match.',
  further: 'Search further back',
  audit: 'To prove who changed what, export the log with its seals on a host:',
  auditCommand: 'palisade audit export --data /var/lib/palisade/data > audit.jsonl',
};
