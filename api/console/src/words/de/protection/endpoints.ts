import type { Words } from '../../en';
import { many } from '../counts';

export const endpoints: Words['endpoints'] = {
  results: (n) => many(n, 'Name', 'Namen'),
  searchHint: 'Name, Kunde oder Adresse',
  add: 'Telefonanlage benennen',
  network: 'Adresse oder Netz',
  networkHint: 'Zum Beispiel 192.0.2.10, oder 192.0.2.8/29 für alles, was einem Kunden gehört.',
  networkMissing: 'Geben Sie zuerst eine Adresse oder ein Netz ein',
  name: 'Name',
  nameMissing: 'Geben Sie zuerst einen Namen ein',
  customer: 'Kunde',
  nameOf: (address) => `Name von ${address}`,
  customerOf: (address) => `Kunde von ${address}`,
  by: 'Von',
  since: 'Seit',
  attacksOf: (name) => `Angriffe auf ${name}`,
  attacksOfCustomer: (name) => `Angriffe auf alle Telefonanlagen von ${name}`,
  save: 'Speichern',
  saveNamed: (address) => `Namen von ${address} speichern`,
  rename: 'Umbenennen',
  renameNamed: (name) => `${name} umbenennen`,
  remove: 'Entfernen',
  removeNamed: (name) => `Namen ${name} entfernen`,
  named: (address, name) => `${address} heißt ${name}, überall in dieser Konsole.`,
  removed: (name) => `Der Name ${name} ist entfernt.`,
  caption: 'Telefonanlagen mit Namen',
  already: 'Benannt',
  unnamed: 'Am meisten angegriffen, und ohne Namen',
  unnamedHelp:
    'Angriffe der letzten 30 Tage. Ein Name steht neben der Adresse, wo immer sie angegriffen wurde.',
  attacks: (n) => many(n, 'Angriff', 'Angriffe'),
  none: 'Noch hat keine Telefonanlage einen Namen.',
  noneHelp:
    'Mit Namen sagen Angriffsprotokoll und Dashboard, welcher Kunde angegriffen wird, nicht nur welche Adresse.',
};
