import { count, many } from './counts';

const have = (n: number) => many(n, 'server has', 'servers have');

export const overview = {
  size: (servers: number, customers: number, hosts: number) =>
    `${many(servers, 'server', 'servers')}, ${many(customers, 'customer', 'customers')}, ${many(hosts, 'host', 'hosts')}`,
  questions: {
    phones: 'Do the phones work?',
    hosts: 'Would we survive each host?',
    backups: 'Are the backups good?',
    alerts: 'Do alerts reach somebody?',
  },
  yes: 'Yes',
  no: 'No',
  notAll: 'Not all',
  notYet: 'Not yet',
  unknown: 'Not known',
  noServer: 'No server yet',
  noneRuns: 'No server runs',
  firstRun: 'Open the first run',
  firstCustomer: 'Add the first customer',

  down: (n: number) => `${many(n, 'server is', 'servers are')} down`,
  customersDown: (n: number) => `${many(n, 'customer is', 'customers are')} affected`,
  failing: (n: number) => `${have(n)} failing calls, trunks or registrations`,
  cutOff: (n: number) => `Some phones of ${many(n, 'system', 'systems')} are cut off`,
  badCalls: (n: number) => `${many(n, 'call', 'calls')} sounded bad in the last hour`,
  refused: (n: number) => `${many(n, 'account', 'accounts')} cannot register`,
  answering: (n: number, total: number) =>
    `${count.format(n)} of ${many(total, 'server answers', 'servers answer')}`,
  systems: (n: number, total: number) =>
    `${count.format(n)} of ${many(total, 'external system answers', 'external systems answer')}`,
  unchecked: (n: number) => `${count.format(n)} not checked`,
  phones: (phones: number, calls: number, isAtLeast: boolean) =>
    `${isAtLeast ? 'At least ' : ''}${many(phones, 'phone', 'phones')}, ${many(calls, 'call', 'calls')} now`,
  noPhones: 'Phones and calls show here once a server runs, or an external system has a name.',
  seeTrouble: 'See the servers in trouble',
  seeServers: 'See the servers',
  seeSystems: 'See the external systems',

  noReplica: (n: number) => `${have(n)} no replica`,
  needPerson: (n: number) => `${many(n, 'server', 'servers')} would wait for you`,
  failOver: (n: number) => `${many(n, 'server', 'servers')} would fail over`,
  noMajority: 'If one more host fails, the rest has no majority',
  loss: (time: string) => `Up to ${time} of writes would be lost`,
  seeGaps: 'Close the gaps',
  seeFailover: 'See each host',

  noBackup: (n: number) => `${have(n)} no backup`,
  late: (n: number) => `${many(n, 'backup is', 'backups are')} late`,
  proofFailed: (n: number) => `${have(n)} backups that may not restore`,
  fresh: (n: number) => `${have(n)} a fresh backup`,
  outside: (n: number) => `${count.format(n)} outside the cluster`,
  proven: (n: number) => `${count.format(n)} passed a restore test`,
  noneNeeded: 'None needed',
  seeBackups: 'See the backups',

  mailTo: (first: string, more: number) =>
    `Mail to ${first}${more === 0 ? '' : ` and ${count.format(more)} more`}`,
  webhook: 'A webhook gets them',
  noMailServer: 'There is no mail server and no webhook',
  noRecipient: 'Mails are switched off, or have no recipient',
  unproven: 'The mail server has accepted no mail yet, or none since one failed',
  webhookUnproven: 'The webhook has accepted no message yet, or none since one failed',
  waiting: (n: number) => `${many(n, 'message waits', 'messages wait')} for the mail server or the webhook`,
  seeOutbox: 'See the outbox',
  testWebhook: 'Test the webhook',
  setMail: 'Set a mail server',
  setRecipients: 'Choose recipients',
  testMail: 'Send a test mail',
  seeMail: 'See the notifications',

  attacks: (n: number) => `${many(n, 'attack', 'attacks')} in the last hour`,
  blocked: (n: number) => `${many(n, 'address', 'addresses')} blocked`,
};
