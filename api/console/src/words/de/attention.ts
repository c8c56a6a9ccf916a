/** What servers, their copies and pools need from the administrator, in German. */
import type { Words } from '../en';

export const attention: Words['attention'] = {
  seeJob: 'Zum Auftrag',
  seeServers: (n) => (n === 1 ? 'Zum Server' : 'Zu den Servern'),
  failed: (names) => `Ausgefallen: ${names}.`,
  failedMore: 'Die Seite eines Servers nennt den Grund.',
  late: (names) => `Wiederherstellungspunkt überfällig: ${names}.`,
  lateMore: 'Bei einer Übernahme ginge mehr verloren, als der Zyklus des Auftrags erlaubt.',
  run: (job) => `Der letzte Lauf von ${job} hatte Fehler.`,
  runMore: 'Mindestens ein Server hat keine neue Kopie, oder seine Kopie bestand die Prüfung nicht.',
  link: (job) => `Die Leitung von ${job} ist langsam.`,
  linkMore: 'Sie schafft weniger als 25 Mbps; Kopien werden vielleicht nicht rechtzeitig fertig.',
  cycle: (job) => `Der Zyklus von ${job} ist zu kurz.`,
  cycleMore: 'Läufe fallen aus, weil der vorige noch arbeitet.',
  empty: (job) => `${job} hat keinen Server zu kopieren.`,
  emptyMore: 'Nehmen Sie einen Server in den Auftrag auf, oder entfernen Sie den Auftrag.',
  pool: (pool, host) => `Der Pool ${pool} von ${host} ist fast voll.`,
  poolMore: 'Seine Server können vielleicht bald nicht mehr schreiben. Vergrößern Sie ihn, ziehen Sie einen Server um, oder entfernen Sie Snapshots.',
  seePools: 'Zu den Pools',
  dropped: (names) => `Der Adressfilter verwirft Pakete von ${names}.`,
  droppedMore: 'Erlauben Sie sie, wenn sie gewollt sind. Andernfalls wurde vielleicht in den Server eingebrochen.',
  wouldDrop: (names) => `Der Adressfilter würde Pakete von ${names} verwerfen.`,
  wouldDropMore: 'Erlauben Sie die gewollten, bevor Sie ihn einschalten.',
  observed: (names) => `Gefälschte Adressen werden nur beobachtet: ${names}.`,
  observedMore: 'Bis sein Filter an ist, kann ein Server mit den Adressen seiner Nachbarn senden.',
};
