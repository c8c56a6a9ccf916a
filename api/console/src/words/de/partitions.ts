/** Partitions, in German. */
import type { Words } from '../en';
import { many } from './counts';

export const partitions: Words['partitions'] = {
  results: (n) => many(n, 'Partition', 'Partitionen'),
  add: 'Partition anlegen',
  system: 'enthält die Hosts und den Schutz und hat keine Kontingente',
  inUse: 'Verschieben oder entfernen Sie zuerst ihre Benutzer',
  invite: 'Benutzer anlegen',
  inviteNamed: (name) => `Benutzer anlegen in ${name}`,
  note: 'Eine Partition trennt einen Kunden oder ein Team von den anderen: Ihre Benutzer sehen nichts außerhalb. Benutzer aller Partitionen zählen hier nicht mit.',

  quotas: 'Kontingente',
  quotasOf: (name) => `Kontingente von ${name}`,
  quotasMore: 'Ein leeres Feld bedeutet den Standard. Schreiben Sie Größen wie 16G. Ein Kontingent unter der jetzigen Nutzung entfernt nichts; es verhindert nur Wachstum.',
  amounts: { servers: 'Server', memory_bytes: 'Arbeitsspeicher', cpus: 'Prozessoren', disk_bytes: 'Plattenplatz', addresses: 'IP-Adressen', users: 'Benutzer', roles: 'Rollen' },
  default: 'Standard',
  uses: (amount) => `Genutzt: ${amount}`,
  notCpus: (text) => `„${text}“ ist keine Zahl von Prozessoren wie 8 oder 1,5.`,
  nominal: 'Ein Server ohne eigene Grenze zählt als ein Prozessor und 10\u00a0GiB Plattenplatz.',
  nominalMore: 'Sobald Sie dieses Kontingent setzen, erhält ein neuer Container diese Grenze.',
};
