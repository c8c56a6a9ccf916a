/** Standing at telephone systems, in German. */
import type { Words } from '../en';
import { many } from './counts';

export const partners: Words['partners'] = {
  standing: 'Vertrauensstatus',
  about:
    'Eine Quelle hat bei einer Telefonanlage einen Vertrauensstatus, wenn von ihr aus Konten funktionieren oder wenn sie ein Trunk oder Geschäftspartner dieser Telefonanlage ist. Sie darf dort mehr falsche Passwörter senden, aber nie beliebig viele.',
  results: (n) => many(n, 'Eintrag', 'Einträge'),
  searchHint: 'Adresse, Telefonanlage oder Kunde',
  allKinds: 'Jeder Grund',
  kinds: {
    accounts: 'Funktionierende Konten',
    trunk: 'Trunks',
    partner: 'Geschäftspartner',
    removed: 'Entfernt',
  },
  caption: 'Quellen mit Vertrauensstatus, nach Adresse',
  source: 'Quelle',
  system: 'Telefonanlage',
  allSystems: 'Alle',
  why: 'Grund',
  since: 'Zuletzt gemeldet',
  until: 'Bis',
  untilTime: (time) => `bis ${time}`,
  accounts: (n, port) =>
    `${n < 8 ? many(n, 'Konto funktioniert', 'Konten funktionieren') : '8 oder mehr Konten funktionieren'} von dort${port === null ? '' : `, mehrere von Port ${port}`}`,
  trunk: 'Trunk: Die Telefonanlage nimmt seine Anrufe an',
  partner: 'Geschäftspartner: Die Telefonanlage registriert sich dort, ruft dort an oder sendet OPTIONS',
  removedBy: (by) => `Entfernt von ${by}; kann kein Geschäftspartner werden`,
  remove: 'Entfernen',
  removeNamed: (address) => `Vertrauensstatus von ${address} entfernen`,
  question: (address) => `Vertrauensstatus von ${address} entfernen?`,
  questionMore:
    'Die Adresse verliert ihn bei allen Telefonanlagen und kann 30 Tage lang kein Geschäftspartner werden. Das lässt sich nicht rückgängig machen. Funktionierende Konten oder ein Trunk geben ihr den Status wieder.',
  removed: (address) => `${address} hat keinen Vertrauensstatus mehr.`,
  showList: 'In der Liste der Partner zeigen',
  none: 'Noch hat keine Quelle einen Vertrauensstatus.',
  noneMore:
    'Eine Quelle erscheint hier, sobald von ihr aus ein Telefon funktioniert oder eine Telefonanlage mit ihr zusammenarbeitet.',
};
