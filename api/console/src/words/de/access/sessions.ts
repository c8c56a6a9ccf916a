import type { Words } from '../../en';
import { many } from '../counts';

export const sessions: Words['sessions'] = {
  results: (n) => `${many(n, 'Sitzung ist', 'Sitzungen sind')} jetzt offen. Jede gilt auf allen Hosts`,
  user: 'Benutzer',
  own: 'dieser Browser',
  address: 'Von',
  host: 'Angemeldet an',
  since: 'Seit',
  actions: 'Aktionen',
  end: 'Beenden',
  endNamed: (address, host) => `Beenden: Sitzung von ${address} auf ${host}`,
  endOthers: 'Alle anderen beenden',
  noOthers: 'Keine andere Sitzung ist offen',
  ended: (n) => `${many(n, 'Sitzung', 'Sitzungen')} beendet.`,
  history: 'Frühere und fehlgeschlagene Anmeldungen',
};
