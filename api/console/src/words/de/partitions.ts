/** Partitions, in German. */
import type { Words } from '../en';
import { many } from './counts';

export const partitions: Words['partitions'] = {
  results: (n) => many(n, 'Partition', 'Partitionen'),
  add: 'Partition anlegen',
  system: 'enthält die Hosts und den Schutz',
  inUse: 'Verschieben oder entfernen Sie zuerst ihre Benutzer',
  invite: 'Benutzer anlegen',
  inviteNamed: (name) => `Benutzer anlegen in ${name}`,
  note: 'Eine Partition trennt einen Kunden oder ein Team von den anderen: Ihre Benutzer sehen nichts außerhalb. Benutzer aller Partitionen zählen hier nicht mit.',
};
