import type { Words } from '../../en';
import { many } from '../counts';

export const knownSources: Words['knownSources'] = {
  knownSource: 'Bekannte Quelle',
  about:
    'Eine Quelle ist bei einer Telefonanlage bekannt, wenn von ihr aus Konten funktionieren oder wenn sie ein Trunk oder Geschäftspartner dieser Telefonanlage ist. Eine bekannte Quelle hat dort ein höheres Rate-Limit für Authentifizierungsfehler, ist aber nie davon ausgenommen.',
  results: (n) => many(n, 'Eintrag', 'Einträge'),
  searchHint: 'Adresse, Telefonanlage oder Kunde',
  allKinds: 'Jeder Grund',
  kinds: {
    accounts: 'Funktionierende Konten',
    trunk: 'Trunks',
    partner: 'Geschäftspartner',
    removed: 'Entfernt',
  },
  caption: 'Bekannte Quellen, nach Adresse',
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
  removeNamed: (address) => `${address} aus den bekannten Quellen entfernen`,
  question: (address) => `${address} aus den bekannten Quellen entfernen?`,
  questionHelp:
    'Die Adresse wird bei allen Telefonanlagen zur unbekannten Quelle und kann 30 Tage lang kein Geschäftspartner werden. Das lässt sich nicht rückgängig machen. Funktionierende Konten oder ein Trunk machen sie wieder bekannt.',
  removed: (address) => `${address} ist keine bekannte Quelle mehr.`,
  showList: 'In der Liste der bekannten Quellen zeigen',
  none: 'Es gibt noch keine bekannte Quelle.',
  noneHelp:
    'Eine Quelle erscheint hier, sobald von ihr aus ein Telefon funktioniert oder eine Telefonanlage mit ihr zusammenarbeitet.',
};
