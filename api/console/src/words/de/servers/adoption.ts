import type { Words } from '../../en';
import { many } from '../counts';

export const adoption: Words['adoption'] = {
  about:
    'Öffnet einen Pool, den ein anderer Cluster benutzt hat, etwa die Platte eines verlorenen Hosts. Danach wählen Sie, welche seiner Server Sie aufnehmen.',
  mustBeGone: 'Der frühere Cluster darf diesen Pool nicht mehr benutzen.',
  path: 'Pfad auf dem Host',
  pathHint: 'Der Ordner des Pools, seine Loop-Datei oder sein ZFS-Dataset.',
  keepsName: (name) => `Dieser Pool muss seinen Namen behalten. Geben Sie ${name} ein.`,
  pathMissing: 'Geben Sie an, wo der Pool liegt, etwa /mnt/alte-platte.',
  nameHint: 'Der Name des Pools in diesem Cluster. Darf leer bleiben.',
  adopt: 'Aufnehmen',
  opening: 'Öffnet den Pool…',

  contentsOf: (pool, host) => `Server im Pool ${pool} von ${host}`,
  empty: 'Dieser Pool enthält keinen Server.',
  networks: 'Netze',
  copies: 'Snapshots',
  newSnapshots: (n) => (n === 0 ? 'keine aufzunehmen' : `${many(n, 'Snapshot', 'Snapshots')} aufzunehmen`),
  states: { known: 'In diesem Cluster', new: 'Nicht aufgenommen', copies: 'Nur Snapshots' },
  undescribed: 'Einstellungen unbekannt',
  missing: 'fehlt in diesem Cluster',
  addNetwork: (name) => `${name} anlegen`,

  asks: 'Eine frühere Version von Palisade hat diese Daten ohne ihre Einstellungen geschrieben. Prüfen Sie Namen, Arbeitsspeicher und Netz.',
  oldVolume:
    'Dieser Server läuft jetzt auf einem anderen Host. Sein altes Volume bleibt als zurückgelassene Daten erhalten.',
  onlySnapshots: (n) =>
    `Der Cluster nimmt ${many(n, 'Snapshot', 'Snapshots')} dieses Servers in seine Listen auf. Danach ist eine Wiederherstellung möglich.`,
  ownNetwork: (names) => `Wie zuvor: ${names}`,
  noNetwork: 'Keines, um seine Dateien anzusehen',
  start: 'Gleich starten',
  adopted: (name) => `${name} ist aufgenommen.`,
  snapshots: (n) => `Er hat ${many(n, 'Snapshot', 'Snapshots')}.`,
  backups: (n, dataset) => `Das Dataset ${dataset} hat ${many(n, 'Sicherung', 'Sicherungen')} von ihm.`,
};
