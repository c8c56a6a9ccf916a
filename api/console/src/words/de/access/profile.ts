import type { Words } from '../../en';
import { many } from '../counts';

export const profile: Words['profile'] = {
  current: 'Jetziges Passwort',
  change: 'Passwort ändern',
  changeHelp: 'Ein neues Passwort beendet Ihre anderen Sitzungen.',
  changed: 'Ihr Passwort ist geändert.',
  required: 'Ihre Rolle verlangt einen zweiten Faktor. Richten Sie ihn ein, um die Konsole zu nutzen.',
  factor: {
    off: 'Aus. Mit einem zweiten Faktor reicht ein gestohlenes Passwort nicht zur Anmeldung.',
    on: 'An. Die Anmeldung verlangt einen Code aus Ihrer Authenticator-App.',
    locked: 'Nach zu vielen falschen Codes gesperrt. Melden Sie sich mit einem Wiederherstellungscode an.',
  },
  codesLeft: (n) => `${many(n, 'Wiederherstellungscode ist', 'Wiederherstellungscodes sind')} übrig.`,
  setUp: 'Zweiten Faktor einrichten',
  scan: (email) => `Scannen Sie das mit einer Authenticator-App. Dort erscheint es als ${email}.`,
  qr: 'QR-Code für die Authenticator-App',
  key: 'Oder tippen Sie diesen Schlüssel ein:',
  code: 'Sechs Ziffern aus der App',
  turnOn: 'Einschalten',
  turnOff: 'Ausschalten',
  turnOffTitle: 'Zweiten Faktor ausschalten',
  turnOffHelp: 'Auch Ihre Wiederherstellungscodes werden ungültig.',
  codes: 'Ihre Wiederherstellungscodes',
  codesHelp: 'Jeder meldet Sie einmal ohne die App an. Bewahren Sie sie getrennt vom Telefon auf.',
  rights: 'Was Sie dürfen',
  noRights: 'Sie dürfen Ihr eigenes Konto und Ihre API-Tokens verwalten.',
  outside: 'All dies gilt nur für Ihre eigenen Telefonanlagen.',
};
