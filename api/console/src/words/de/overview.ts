import type { Words } from '../en';
import { count, many } from './counts';

const have = (n: number) => many(n, 'Server hat', 'Server haben');
const would = (n: number) => many(n, 'Server würde', 'Server würden');

export const overview: Words['overview'] = {
  size: (servers, customers, hosts) =>
    `${count.format(servers)} Server, ${many(customers, 'Kunde', 'Kunden')}, ${many(hosts, 'Host', 'Hosts')}`,
  questions: {
    phones: 'Funktionieren die Telefone?',
    hosts: 'Darf jeder Host ausfallen?',
    backups: 'Sind die Sicherungen gut?',
    alerts: 'Erreichen Alarme jemanden?',
  },
  yes: 'Ja',
  no: 'Nein',
  notAll: 'Nicht alle',
  notYet: 'Noch nicht',
  unknown: 'Unbekannt',
  noServer: 'Noch kein Server',
  noneRuns: 'Kein Server läuft',
  firstRun: 'Einrichtung öffnen',
  firstCustomer: 'Ersten Kunden anlegen',

  down: (n) => `${many(n, 'Server ist', 'Server sind')} ausgefallen`,
  customersDown: (n) => `${many(n, 'Kunde ist', 'Kunden sind')} betroffen`,
  failing: (n) => `${have(n)} gestörte Anrufe, Trunks oder Registrierungen`,
  cutOff: (n) => `Bei ${many(n, 'Anlage', 'Anlagen')} fehlen Telefone`,
  badCalls: (n) => `${many(n, 'Anruf klang', 'Anrufe klangen')} in der letzten Stunde schlecht`,
  refused: (n) => `${many(n, 'Konto kann', 'Konten können')} sich nicht registrieren`,
  answering: (n, total) => `${count.format(n)} von ${many(total, 'Server antwortet', 'Servern antworten')}`,
  systems: (n, total) =>
    `${count.format(n)} von ${many(total, 'externen Anlage antwortet', 'externen Anlagen antworten')}`,
  unchecked: (n) => `${count.format(n)} ungeprüft`,
  phones: (phones, calls, isAtLeast) =>
    `${isAtLeast ? 'Mindestens ' : ''}${many(phones, 'Telefon', 'Telefone')}, ${many(calls, 'Gespräch', 'Gespräche')}`,
  noPhones:
    'Telefone und Gespräche erscheinen hier, sobald ein Server läuft oder eine externe Anlage einen Namen hat.',
  seeTrouble: 'Zu den gestörten Servern',
  seeServers: 'Zu den Servern',
  seeSystems: 'Zu den externen Anlagen',

  noReplica: (n) => `${have(n)} kein Replikat`,
  needPerson: (n) => `${would(n)} auf Sie warten`,
  failOver: (n) => `${many(n, 'Server käme', 'Server kämen')} von selbst zurück`,
  noMajority: 'Fällt noch ein Host aus, hat der Rest keine Mehrheit',
  loss: (time) => `Daten von bis zu ${time} gingen verloren`,
  seeGaps: 'Lücken schließen',
  seeFailover: 'Jeden Host ansehen',

  noBackup: (n) => `${have(n)} keine Sicherung`,
  late: (n) => `${many(n, 'Sicherung ist', 'Sicherungen sind')} überfällig`,
  proofFailed: (n) => `${have(n)} Sicherungen, die unbrauchbar sein können`,
  fresh: (n) => `${have(n)} eine frische Sicherung`,
  outside: (n) => `${count.format(n)} außerhalb des Clusters`,
  proven: (n) => `${count.format(n)} mit Restore-Test`,
  noneNeeded: 'Keine nötig',
  seeBackups: 'Zu den Sicherungen',

  mailTo: (first, more) => `E-Mail an ${first}${more === 0 ? '' : ` und ${count.format(more)} weitere`}`,
  webhook: 'Ein Webhook erhält sie',
  noMailServer: 'Es gibt weder Mailserver noch Webhook',
  noRecipient: 'E-Mails sind ausgeschaltet oder haben keinen Empfänger',
  unproven: 'Der Mailserver hat noch keine E-Mail angenommen, oder keine seit einem Fehler',
  webhookUnproven: 'Der Webhook hat noch keine Nachricht angenommen, oder keine seit einem Fehler',
  waiting: (n) => `${many(n, 'Nachricht wartet', 'Nachrichten warten')} auf Mailserver oder Webhook`,
  seeOutbox: 'Postausgang ansehen',
  testWebhook: 'Webhook testen',
  setMail: 'Mailserver eintragen',
  setRecipients: 'Empfänger wählen',
  testMail: 'Test-E-Mail senden',
  seeMail: 'Zu den Mitteilungen',

  attacks: (n) => `${many(n, 'Angriff', 'Angriffe')} in der letzten Stunde`,
  blocked: (n) => `${many(n, 'Adresse', 'Adressen')} gesperrt`,
};
