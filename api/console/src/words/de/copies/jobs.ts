/** Replication jobs, backup jobs and their runs, in German. */
import type { Words } from '../../en';
import { many } from '../counts';

export const jobs: Words['jobs'] = {
  job: 'Auftrag',
  jobs: 'Aufträge',
  add: { replication: 'Replikationsauftrag anlegen', backup: 'Sicherungsauftrag anlegen' },
  none: 'Es gibt noch keinen Auftrag.',
  noneHelp: {
    replication:
      'Ein Auftrag repliziert Server zu festen Zeiten auf einen anderen Host oder zu einem Standort, der bei einem Ausfall übernehmen kann.',
    backup: 'Ein Auftrag sichert Server zu festen Zeiten in ein Dataset.',
  },
  searchHint: 'Auftrag, Server oder Ziel',
  cycle: 'Intervall',
  every: (minutes) =>
    minutes === 1
      ? 'Jede Minute'
      : minutes === 60
        ? 'Jede Stunde'
        : minutes < 60
          ? `Alle ${minutes} Minuten`
          : `Alle ${minutes / 60} Stunden`,
  from: (time) => `ab ${time}`,
  keeps: (n) => `behält ${many(n, 'Wiederherstellungspunkt', 'Wiederherstellungspunkte')}`,
  next: 'Nächster Lauf',
  last: 'Letzter Lauf',
  noRun: 'noch keiner',
  slowLink: 'Leitung unter 25 Mbps',
  empty: 'Kein Server im Auftrag',
  tooShort: 'Läufe dauern länger als das Intervall',
  runNow: 'Jetzt starten',
  pause: 'Pausieren',
  resume: 'Fortsetzen',
  removeToSite: 'Der Standort behält die Wiederherstellungspunkte, die er hat.',
  removeHelp: {
    replication:
      'Seine Wiederherstellungspunkte werden mit entfernt. Um sie zu behalten, pausieren Sie den Auftrag.',
    backup: 'Seine Sicherungen bleiben in ihrem Dataset.',
  },

  changeDefaults: 'Vorgaben ändern',
  anyHost: 'Vom Cluster gewählt',
  toAnyHost: 'vom Cluster gewählter Host',
  followsDefaults: 'folgt den Vorgaben',
  ofCluster: 'Auftrag des Clusters',
  ofClusterHelp:
    'Er folgt den Vorgaben und den Einstellungen der Server, und lässt sich nur starten und pausieren.',
  leavesDefaults: {
    replication:
      'Dieser Auftrag folgt den Vorgaben. Das endet, wenn Sie Ziel, Server, Intervall, Beginn, Grenze oder Failover ändern.',
    backup: 'Dieser Auftrag folgt den Vorgaben. Das endet, wenn Sie Dataset, Server oder Intervall ändern.',
  },
  routine: 'Die regelmäßige Replikation wird gezählt, hat aber keine eigene Aufgabe.',

  noneToSite: (site) =>
    `Ein Auftrag repliziert Server zu festen Zeiten nach ${site}, damit der Standort übernehmen kann, wenn dieser Cluster verloren ist.`,
  toHostOrSite: 'Ziel-Host oder Standort',
  site: (name) => `Standort ${name}`,
  atSite: 'Am Standort',
  atSiteHelp: 'Ein Standort übernimmt nur, wenn Sie die Übernahme in seiner eigenen Konsole starten.',
  withoutPool: (host) => `${host} (hat keinen Pool)`,
  choose: 'Auswählen…',
  allServers: 'Alle, auch künftige',
  listed: 'Ausgewählte Server',
  allOf: (customer) => `Alle von ${customer}`,
  initial: { replication: 'Erste Replikation', backup: 'Erste Sicherung' },
  initialHint: 'Der erste Lauf beginnt zu dieser Uhrzeit, und das Intervall zählt ab ihr. Darf leer bleiben.',
  initialRefused: 'Braucht ein Intervall von mindestens zwei Stunden.',
  zone: 'Zeitzone',
  keep: 'Aufbewahrte Wiederherstellungspunkte',
  limit: 'Grenze in Mbps',
  noLimit: 'keine',
  enabled: 'Aktiv',
  failover: 'Failover',
  failovers: {
    automatic: 'Automatisch',
    manual: 'Wie je Server eingestellt',
    forced: 'Wie je Server eingestellt',
  },
  failoversHelp: {
    automatic: 'Fällt ein Host aus, übernimmt der Cluster seine Server von selbst.',
    manual:
      'Der Auftrag ändert nichts: Für seine Server gelten die Vorgaben oder ihre eigenen Einstellungen.',
    forced:
      'Der Auftrag ändert nichts: Für seine Server gelten die Vorgaben oder ihre eigenen Einstellungen.',
  },
  canLose: (minutes) =>
    `Ein Failover kann die Änderungen von bis zu ${minutes < 60 ? many(minutes, 'Minute', 'Minuten') : many(minutes / 60, 'Stunde', 'Stunden')} verlieren (RPO), und die laufenden Gespräche.`,
  canLoseHelp: 'Sind Läufe langsam oder schlagen sie fehl, ist es mehr.',
  maxAge: 'Höchstalter des Wiederherstellungspunkts',
  maxAgeHint:
    'Bei einem älteren wartet der Failover auf Sie. Etwa 30m oder 2h. Leer: zwei Intervalle und eine Stunde.',
  upToAge: (time) => `Wiederherstellungspunkt höchstens ${time} alt`,
  nameMissing: 'Geben Sie zuerst einen Namen ein.',
  targetMissing: {
    replication: 'Wählen Sie den Host oder Standort, der die Replikate bekommt.',
    backup: 'Wählen Sie das Dataset, das die Sicherungen bekommt.',
  },
  serversMissing: 'Wählen Sie mindestens einen Server.',
  notTime: (text) => `„${text}“ ist keine Uhrzeit wie 23:15.`,
  measure: 'Leitung messen',
  measuring: 'Misst…',
  notMeasured: 'Die Leitung ist nicht gemessen. Sie können den Auftrag trotzdem anlegen.',
  carries: (from, to, rate) => `Die Leitung von ${from} zu ${to} schafft ${rate}.`,
  underLow: 'Das ist unter 25 Mbps: Läufe werden vor einer niedrigen Rate warnen.',
  firstReplication: (data, time) =>
    `Die erste Übertragung hat ${data} und dauert etwa ${time}. Spätere übertragen nur Änderungen.`,
  longerThanCycle: 'Das ist länger als das Intervall; bis sie fertig ist, fallen Läufe aus.',

  nextDay: 'Die nächsten 24 Stunden',
  overlaps: (job, others, n, first) =>
    `${job} überschneidet sich mit ${others}: ${many(n, 'Lauf', 'Läufe')}, zuerst um ${first}.`,
  overlapsHelp: 'Verschiedene Startzeiten verteilen die Last auf Hosts und Leitungen.',

  runsOf: (job) => `Läufe von ${job}`,
  noRuns: 'Dieser Auftrag lief noch nicht.',
  tally: (completed, failed, waiting) =>
    [`${completed} fertig`, failed > 0 && `${failed} fehlgeschlagen`, waiting > 0 && `${waiting} wartend`]
      .filter(Boolean)
      .join(', '),
  skips: {
    previous_still_running: 'Der vorige Lauf arbeitete noch.',
    too_late: 'Seine Zeit war zu lange vorbei.',
  },
  limiters: {
    link: 'niedrig: langsame Leitung',
    source: 'niedrig: Quelle',
    target: 'niedrig: Ziel',
    limit: 'niedrig: eigene Grenze',
    too_little_data: 'niedrig: wenig Daten',
  },
  causes: {
    link: (link) => `Die Leitung schafft ${link}.`,
    source: () => 'Die Quelle liest langsam; die Leitung wartet auf sie.',
    target: () => 'Das Ziel schreibt langsam; die Leitung wartet darauf.',
    limit: () => 'Die eigene Grenze des Auftrags bremst.',
    too_little_data: (_, data) => `${data} sind zu wenig, um die Leitung zu beurteilen.`,
  },
  details: { replication: 'Details der Replikation', backup: 'Details der Sicherung' },
  startTime: 'Beginn',
  data: 'Übertragene Daten',
  rate: 'Übertragungsrate',
  cycleId: 'Lauf-ID',
  missed: 'Zuvor verpasste Läufe',
  low: {
    replication: 'Übertragungsrate der Replikation niedrig.',
    backup: 'Übertragungsrate der Sicherung niedrig.',
  },
  lowTask: 'Niedrige Übertragungsrate.',
  syncs: { full: 'Alle Daten', incremental: 'Nur die Änderungen' },
  resumed: 'Fortgesetzt nach',
  error: 'Fehler',
};
