/** Signing in and setting a password, in German. */
import type { Words } from '../../en';

export const signIn: Words['signIn'] = {
  title: 'Anmelden',
  lead: 'Ihre Telefonanlagen, deren Anrufe und deren Schutz.',
  or: 'oder, wenn der Cluster neu ist oder der Zugang fehlt',
  oneTime: 'Einmalpasswort',
  hint: 'Es gilt einmal, 15 Minuten lang. Auf diesem Host erzeugen:',
  command: 'palisade user one-time-password',
  submit: 'Anmelden',
  busy: 'Wird geprüft…',
  wrong: 'E-Mail-Adresse oder Passwort ist falsch.',
  wrongOneTime: 'Falsches Passwort. Ohne E-Mail-Adresse gilt nur ein unbenutztes Einmalpasswort.',
  again: (time) => `Wieder möglich in ${time}`,
  empty: 'Geben Sie zuerst das Passwort ein.',
  ended: 'Ihre Sitzung ist beendet. Melden Sie sich neu an; Sie kommen auf dieselbe Seite zurück.',
  codeFor: 'Geben Sie den Code ein für',
  code: 'Code',
  codeHint: 'Die sechs Ziffern aus Ihrer Authenticator-App.',
  codeEmpty: 'Geben Sie zuerst den Code ein.',
  locks: 'Nach 8 falschen Codes gilt nur noch ein Wiederherstellungscode.',
  recovery: 'Wiederherstellungscode',
  recoveryHint: 'Einer der Codes, die Sie aufbewahrt haben. Jeder gilt einmal.',
  wrongRecovery: 'Der Wiederherstellungscode ist falsch oder schon benutzt.',
  useRecovery: 'Wiederherstellungscode verwenden',
  useApp: 'Authenticator-App verwenden',
  back: 'Zurück',
  set: {
    title: 'Passwort festlegen',
    submit: 'Passwort festlegen',
    codeHint:
      'Ihr Konto hat einen zweiten Faktor. Geben Sie dessen sechs Ziffern oder einen Wiederherstellungscode ein.',
    void: 'Dieser Link ist unvollständig, benutzt oder abgelaufen. Bitten Sie einen Administrator um einen neuen.',
    done: (email) => `Das Passwort von ${email} ist festgelegt.`,
  },
};
