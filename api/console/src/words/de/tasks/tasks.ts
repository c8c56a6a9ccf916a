/** What a task at work does and waits for, in German. */
import type { Words } from '../../en';

export const tasks: Words['tasks'] = {
  searchHint: 'Server oder Kunde',
  filters: {
    '': 'Alle Zustände',
    running: 'In Arbeit',
    failed: 'Fehlgeschlagen',
    completed: 'Abgeschlossen',
    cancelled: 'Abgebrochen',
  },
  doing: {
    preparing: 'Bereitet vor',
    copying: 'Kopiert die Daten',
    stopping: 'Stoppt den Server',
    starting: 'Startet den Server',
    trying: 'Führt einen Restore-Test ohne Netz aus',
    removing: 'Entfernt die Daten',
    returning: 'Kehrt zum früheren Stand zurück',
    waiting: 'Wartet auf einen Moment ohne Gespräch',
    updating: 'Führt den Befehl aus',
    checking: 'Wartet auf Health-Check, Trunks und Telefone',
    working: 'In Arbeit',
  },
  left: (time) => `noch etwa ${time}`,
  again: 'neuer Versuch',
  waits: {
    olderReplica: (host) => `Host ${host} entfernt zuerst ältere Daten des Servers.`,
    hostSilent: (host) => `Host ${host} antwortet nicht.`,
    enginesSilent: (host) => `Der Engine-Dienst von Host ${host} antwortet nicht.`,
    stopped: (host) => `Palisade wurde auf Host ${host} beendet; seine Server laufen also vielleicht noch.`,
    until: (left, time) => `Die Übernahme wartet noch ${left} auf das Ende der Lease, bis ${time}.`,
    atMost: (left) => `Die Übernahme wartet bis zu ${left} auf das Ende der Lease.`,
  },
  fallbacks: {
    older:
      'Das Ziel hat den letzten Wiederherstellungspunkt nicht mehr; die Übertragung baut auf einem anderen auf.',
    full: 'Das Ziel hat keinen Wiederherstellungspunkt, auf dem die Übertragung aufbauen kann; alles wird kopiert.',
    there: 'Das Ziel hat schon einen Wiederherstellungspunkt, auf dem die Übertragung aufbaut.',
    failed: 'Nur die Änderungen zu kopieren schlug fehl; alles wird kopiert.',
  },
};
