/** Users, in German. */
import type { Words } from '../en';

/** The host's sentences about a user's right. One step can have several, so its code does not tell them apart. */
const STEPS: readonly (readonly [RegExp, string])[] = [
  [/^(\S+) is active\.$/, '$1 ist aktiv.'],
  [/^(\S+) is suspended\.$/, '$1 ist gesperrt.'],
  [/^The partition (\S+) is suspended\.$/, 'Die Partition $1 ist ausgesetzt.'],
  [
    /^The role (\S+) needs a second factor, which is not set up\.$/,
    'Die Rolle $1 verlangt einen zweiten Faktor, der nicht eingerichtet ist.',
  ],
  [/^(\S+) applies only in the partition (\S+)\.$/, '$1 gilt nur in der Partition $2.'],
  [/^(\S+) is in the partition (\S+)\.$/, '$1 gehört zur Partition $2.'],
  [/^(\S+) is not in the partition (\S+)\.$/, '$1 gehört nicht zur Partition $2.'],
  [/^The role (\S+) has (\S+)\.$/, 'Die Rolle $1 hat das Recht $2.'],
  [/^The role (\S+) lacks (\S+)\.$/, 'Der Rolle $1 fehlt das Recht $2.'],
];

function step(sentence: string): string | null {
  const known = STEPS.find(([english]) => english.test(sentence));
  return known === undefined ? null : sentence.replace(...known);
}

export const users: Words['users'] = {
  add: 'Benutzer anlegen',
  searchHint: 'Name oder E-Mail',
  allRoles: 'Alle Rollen',
  none: 'Es gibt noch keine Benutzer. Mit einem Konto für jede Person nennt das Audit-Protokoll, wer was getan hat.',
  user: 'Benutzer',
  status: 'Status',
  states: {
    active: 'aktiv',
    suspended: 'gesperrt',
    invited: 'eingeladen',
  },
  signedIn: 'Letzte Anmeldung',
  created: 'Angelegt',
  tabs: { general: 'Allgemein', notifications: 'Mitteilungen' },
  firstName: 'Vorname',
  lastName: 'Nachname',
  phone: 'Telefon',
  fax: 'Fax',
  choose: 'Wählen…',
  emailEmpty: 'Geben Sie eine E-Mail-Adresse ein, etwa ana@example.com.',
  roleEmpty: 'Wählen Sie eine Rolle.',
  partitionEmpty: 'Wählen Sie mindestens eine Partition.',
  systemHint: 'Hosts und Schutz liegen in system.',
  globalHint: 'Ohne Auswahl: alle Partitionen.',
  administratorHint: 'Ein Administrator hat alle Rechte in allen Partitionen.',
  byLink: 'Mit einem Link einladen',
  byPassword: 'Passwort jetzt festlegen',
  firstSignIn: 'Erste Anmeldung',
  link: (email) => `Link für ${email}`,
  linkMore: (time) =>
    `Senden Sie ihn dem Benutzer, der damit ein Passwort festlegt. Er gilt einmal, bis ${time}.`,
  newLink: 'Neuer Passwort-Link',
  mail: {
    wanted: 'E-Mail mit Zugangsdaten senden',
    noPassword: 'Das Passwort steht nicht in der E-Mail.',
    send: 'Per E-Mail senden',
    queued: (email) => `Eine E-Mail an ${email} liegt im Postausgang.`,
    failed: (reason) => `Die Zugangsdaten wurden nicht gesendet: ${reason}`,
  },
  suspend: 'Sperren',
  suspendMore: (email) =>
    `Alle Sitzungen und API-Tokens von ${email} enden sofort. Sie können das Konto später wieder aktivieren.`,
  activate: 'Aktivieren',
  removeMore:
    'Konto, Sitzungen, API-Tokens und zweiter Faktor werden endgültig entfernt. Die Audit-Einträge bleiben.',
  reset: 'Zweiten Faktor zurücksetzen',
  resetMore: (email) =>
    `${email} kann sich dann allein mit dem Passwort anmelden. Prüfen Sie, ob die Bitte von dieser Person kam.`,
  audit: 'Was dieser Benutzer getan hat',
  explain: 'Darf dieser Benutzer das, und warum?',
  action: 'Aktion',
  allowed: 'Erlaubt',
  denied: 'Nicht erlaubt',
  yes: 'ja',
  no: 'nein',
  step,
};
