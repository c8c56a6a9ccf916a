/**
 * Whether the servers would survive their host, the cluster's defaults, and the balance of the
 * hosts, in German.
 */
import type { Words } from '../../en';
import { count, many } from '../counts';

const have = (n: number) => many(n, 'Server hat', 'Server haben');
const become = (n: number) => many(n, 'Server wird', 'Server werden');
const would = (n: number) => many(n, 'Server würde', 'Server würden');

export const safety: Words['safety'] = {
  title: 'Überstehen wir einen Ausfall?',
  yes: 'Ja.',
  yesHelp: 'Jeder laufende Server käme von selbst zurück, die Sicherungen sind frisch, und Alarme kommen an.',
  no: (gaps) => `Noch nicht: ${many(gaps, 'Lücke', 'Lücken')}.`,
  noServers: 'Es gibt noch keinen Server.',
  noServersHelp: 'Ein neuer erhält Replikation, Failover und Sicherungen nach den Vorgaben.',
  byHost: 'Wenn ein Host ausfällt',
  columns: {
    host: 'Wenn dieser Host ausfällt',
    fail_over: 'Mit Failover',
    need_a_person: 'Warten auf Sie',
    no_copy: 'Ohne Replikat',
    loss: 'Verlust',
  },
  upTo: (time) => `bis zu ${time}`,
  switchedOff: (n) => `${count.format(n)} ausgeschaltet`,
  noMajority: 'der Rest hat keine Mehrheit',
  allHosts: (n) => `Alle ${count.format(n)} Hosts zeigen`,
  more: (n) => `und ${many(n, 'weiterer', 'weitere')}`,
  fewer: 'Weniger zeigen',

  backups: 'Sicherungen',
  backupCounts: {
    fresh: (n) => `${count.format(n)} frisch`,
    late: (n) => `${count.format(n)} überfällig`,
    no_backup: (n) => `${count.format(n)} Server ohne Sicherung`,
    outside: (n) => `${count.format(n)} außerhalb des Clusters`,
    proven: (n) => `${count.format(n)} mit Restore-Test`,
  },
  noneToBackUp: 'Kein Server braucht eine',
  alerts: 'Alarme',
  alertsGoTo: (places) => `Sie gehen an ${places}`,
  webhook: 'den Webhook',
  alertsArrive: 'Sie werden per E-Mail gesendet',
  alertsUnproven: 'Ob Nachrichten ankommen, ist unbekannt',
  longRegistrations:
    'Diese Server gewähren lange Registrierungen; nach einem Failover klingeln manche Telefone daher eine Weile nicht. Lassen Sie sie höchstens 120 s gewähren.',
  alertsLost: 'Sie erreichen niemanden',

  gapList: 'Lücken',
  gaps: {
    no_other_host: [
      (n) => `${have(n)} keinen Host für ein Replikat.`,
      'Kein anderer Host hat einen Pool derselben Art.',
    ],
    standby_unreached: [
      (n) => `${have(n)} keinen Ersatzhost, den Telefone erreichen.`,
      'Die Seite Netze nennt für jeden Host die Ursache.',
    ],
    standby_unfit: [
      (n) => `${have(n)} keinen Ersatzhost mit passendem Prozessor.`,
      'Dem Ersatzhost fehlt KVM oder das Prozessormodell der VM.',
    ],
    pool_not_shared: [
      (n) => `Für ${n} Server fehlt ein Host für den Failover.`,
      'Kein anderer Host kann den geteilten Pool gerade nutzen.',
    ],
    not_copied: [
      (n) => `${become(n)} auf keinen anderen Host repliziert.`,
      'Ohne Replikat kann kein anderer Host einen Server starten.',
    ],
    no_copy: [(n) => `${have(n)} noch kein Replikat.`, 'Die erste Replikation ist noch nicht fertig.'],
    too_few_hosts: [
      (n) => `${have(n)} keinen Failover.`,
      'Ein Failover braucht einen Cluster aus drei Hosts.',
    ],
    no_majority: [
      (n) => `${have(n)} keinen Failover, solange ein anderer Host fehlt.`,
      'Die übrigen Hosts hätten keine Mehrheit.',
    ],
    manual: [
      (n) => `${would(n)} eine Übernahme von Hand brauchen.`,
      'Der Failover steht nicht auf automatisch.',
    ],
    no_lease: [
      (n) => `${have(n)} keine Lease.`,
      'Ein Failover braucht eine. Prüfen Sie vps.lease_seconds in der Konfiguration des Hosts.',
    ],
    old_copy: [
      (n) => `${have(n)} nur einen alten Wiederherstellungspunkt.`,
      'Ein Failover braucht einen aktuellen.',
    ],
    no_room: [
      (n) => `${would(n)} keinen Platz finden.`,
      'Den Hosts mit den Replikaten fehlt Arbeitsspeicher oder Platz auf der Platte.',
    ],
    held: [
      (n) => `${have(n)} vorerst keinen weiteren Failover.`,
      'Nach den letzten Ausfällen wartet ein Failover bis zu einer Stunde lang auf eine Übernahme von Hand.',
    ],
    address_stays: [
      (n) => `${many(n, 'Server wäre', 'Server wären')} auf einem anderen Host nicht erreichbar.`,
      'Die Adresse folgt nicht: Ihr Netz braucht Tunnel, einen gemeinsamen Switch, BGP oder einen Hook.',
    ],
    forward_at_host: [
      (n) => `${have(n)} Weiterleitungen an der eigenen Adresse eines Hosts.`,
      'Weiterleitungen überstehen den Ausfall eines Hosts nur an einer Adresse, die umziehen kann.',
    ],
    hook_limit: [
      (n) => `${have(n)} eine Adresse, die der Anbieter erst nach einer Stunde umleiten würde.`,
      'Ein Host hat mehr Adressen, als das Limit des Anbieters erlaubt. Verteilen Sie sie, oder lassen Sie das Limit erhöhen.',
    ],
    misplaced: [
      (n) => `${many(n, 'Server ist', 'Server sind')} auf dem falschen Host.`,
      'Server, die getrennt bleiben sollen, teilen einen Host, oder zusammengehörige tun es nicht.',
    ],
    not_backed_up: [(n) => `${become(n)} nicht gesichert.`, 'Ein Replikat bringt Gelöschtes nicht zurück.'],
    no_fresh_backup: [
      (n) => `${have(n)} keine frische Sicherung.`,
      'Die Sicherung läuft noch oder ist fehlgeschlagen.',
    ],
    backup_inside: [
      (n) => `${have(n)} Sicherungen nur im Cluster.`,
      'Sie gingen mit ihm verloren. Ein restic-Repository oder ein Standort bewahrt sie außerhalb auf.',
    ],
    not_proven: [
      (n) => `${have(n)} Sicherungen ohne Restore-Test.`,
      'Erst eine Wiederherstellung zeigt, dass eine Sicherung taugt.',
    ],
    proof_late: [
      (n) => `${have(n)} keinen aktuellen Restore-Test einer Sicherung.`,
      'Dem Host des Datasets fehlt vielleicht Speicher oder Platz für einen Restore-Test.',
    ],
    proof_failed: [
      (n) => `${have(n)} Sicherungen, die vielleicht nicht taugen.`,
      'Ein Restore-Test schlug fehl, oder das Repository ist beschädigt.',
    ],
    no_mail_server: [() => 'Alarme erreichen niemanden.', 'Der Cluster hat weder Mailserver noch Webhook.'],
    no_recipient: [
      () => 'Alarme erreichen niemanden.',
      'E-Mails sind abgeschaltet oder haben keinen Empfänger.',
    ],
    mail_unproven: [
      () => 'Alarme kommen vielleicht nicht an.',
      'Der Mailserver hat noch keine E-Mail angenommen, oder keine seit dem letzten Fehler.',
    ],
    webhook_unproven: [
      () => 'Alarme kommen vielleicht nicht an.',
      'Der Webhook hat noch keine Nachricht angenommen, oder keine seit dem letzten Fehler.',
    ],
  },
  see: {
    networks: 'Zu den Netzen',
    forwards: 'Zu den Weiterleitungen',
    pools: 'Pool anlegen',
    hosts: 'Host hinzufügen',
    health: 'Zum Cluster',
    tasks: 'Zu den Aufgaben',
    servers: 'Zu den Servern',
    datasets: 'Dataset anlegen',
    backups: 'Sicherungen ansehen',
    mail: 'Mailserver einrichten',
    recipients: 'Empfänger wählen',
  },
  replicateNow: 'Jetzt replizieren',
  backUpNow: 'Jetzt sichern',
  resume: (job) => `Auftrag ${job} fortsetzen`,
  begun: {
    replicate: (names) => `Die Replikation hat begonnen: ${names}.`,
    backup: (names) => `Die Sicherung hat begonnen: ${names}.`,
  },
  switchOn: {
    copies: 'Replikation einschalten',
    failover: 'Failover einschalten',
    backup: (dataset) => `In ${dataset} sichern`,
    proofs: 'Restore-Tests einschalten',
  },
  ownSettingHelp: 'Das wird die eigene Einstellung dieser Server, unabhängig von den Vorgaben.',
  changed: (n) => `${many(n, 'Server ist', 'Server sind')} geändert.`,
  refused: (n, total, first) =>
    `Fehlgeschlagen: ${count.format(n)} von ${many(total, 'Anfrage', 'Anfragen')}. ${first}`,
  testMail: 'Test-E-Mail senden',
  mailAccepted: (to) => `Der Mailserver hat eine E-Mail an ${to} angenommen.`,
  mailFailed: (error) => `Die Test-E-Mail ist fehlgeschlagen: ${error}`,
  needs: (privilege) => `Das braucht das Recht ${privilege}`,
  needsAll: 'Das braucht Zugriff auf alle Kunden',

  defaults: 'Vorgaben',
  changeDefaults: 'Vorgaben ändern',
  defaultsTitle: 'Vorgaben für alle Server',
  defaultsHelp:
    'Sie gelten für jeden Server, solange seine Einstellungen oder ein Auftrag nichts anderes sagen.',
  defaultsSaved: 'Die Vorgaben sind gespeichert.',
  copies: 'Replikation auf einen anderen Host',
  failover: 'Failover',
  backup: 'Tägliche Sicherung',
  proofs: 'Restore-Tests der Sicherungen',
  proofsHint:
    'Eine Sicherung jedes Servers wird wiederhergestellt und ohne Netz gestartet, und Repositorys werden täglich geprüft.',
  everyDays: (days) => `alle ${days} Tage`,
  provenAt: 'Letzter bestandener Restore-Test einer Sicherung',
  notYet: 'Noch nicht',
  every: (minutes) =>
    minutes === 1
      ? 'jede Minute'
      : minutes === 60
        ? 'jede Stunde'
        : minutes < 60
          ? `alle ${minutes} Minuten`
          : `alle ${minutes / 60} Stunden`,
  off: 'Aus',
  failovers: { automatic: 'Automatisch', manual: 'Von Hand', forced: 'Von Hand, erzwungen' },
  inDataset: (dataset) => `In ${dataset}`,
  noDataset: 'Es gibt noch kein Dataset.',
  summary: {
    copies: (every) => `Replikation sofort und dann ${every}`,
    noReplicas: 'keine Replikation',
    automatic: 'automatischer Failover',
    manual: 'Failover von Hand',
    backup: (dataset) => `tägliche Sicherung in ${dataset}`,
    noBackup: 'kein Dataset für Sicherungen',
  },
  effect: 'Was sich ändert',
  effects: {
    copied: (n) => `${become(n)} ab jetzt repliziert:`,
    failing_over: (n) => `${have(n)} ab jetzt einen Failover:`,
    backed_up: (n) => `${become(n)} ab jetzt gesichert:`,
    no_longer_copied: (n) => `${become(n)} nicht mehr repliziert, und die Replikate werden entfernt:`,
    no_longer_failing_over: (n) => `${have(n)} keinen Failover mehr:`,
    no_longer_backed_up: (n) => `${become(n)} nicht mehr gesichert:`,
    proven: (n) => `${have(n)} ab jetzt Restore-Tests:`,
    no_longer_proven: (n) => `${have(n)} keine Restore-Tests mehr:`,
  },
  mailsAdministrators: 'Administratoren erhalten E-Mails über Alarme, wenn sie diese nicht abbestellen.',
  noEffect: 'Kein Server bekommt oder verliert seine Replikation, seinen Failover oder seine Sicherungen.',
  unchanged: 'Noch ist nichts geändert.',
  fence: 'Fencing',
  fences: { gateway: 'Gateway', majority: 'Mehrheit' },
  leftToMajority:
    'Diese Server gehen per Self-Fencing vom Netz, wenn ihr Host die Mehrheit und seine Ersatzhosts verliert.',
  fenceReasons: {
    chosen: 'Das Netz ist so eingestellt.',
    no_single_gateway: 'Das Netz hat kein einzelnes Gateway an einem gemeinsamen Switch.',
    kernel: 'Der Kernel des Hosts kann Leases nicht beenden.',
    gateway_silent: 'Das Gateway antwortet dem Host nicht.',
    unheard: 'Der Host und ein Ersatzhost empfangen keine Broadcasts voneinander.',
    untested: 'Die Hosts haben das Netz noch nicht geprüft.',
    changing: 'Der Wechsel zum Gateway läuft.',
    older_host: 'Ein Host ist älter als 0.3.0.',
  },
  lease:
    'Ohne Fencing durch das Gateway geht ein Server mit automatischem Failover per Self-Fencing vom Netz, wenn sein Host die anderen Hosts 15 Sekunden lang nicht erreicht, auch wenn Telefone ihn noch erreichen.',
  leaseHelp:
    'Verbinden Sie die Hosts daher nicht über ein einziges Kabel oder einen einzigen Switch, sondern mit einem Bond über zwei Switches.',

  balance: 'Hosts ausgleichen',
  balanceHelp: 'Jeder Server zieht in einem Moment ohne Gespräch um, und behält Daten und Adressen.',
  balanced: 'Kein Umzug würde die Server besser verteilen.',
  moves: 'Vorgeschlagene Umzüge',
  move: (n) => (n === 0 ? 'Umziehen' : `${count.format(n)} Server umziehen`),
  moveReasons: {
    apart: 'um von einem anderen Server getrennt zu sein',
    together: 'um bei einem anderen Server zu sein',
    load: 'um den Arbeitsspeicher auszugleichen',
  },

  ofServer: 'Wenn sein Host ausfällt',
  noLoss: 'nichts',
  sharedFates: {
    fails_over: (host, to) =>
      `Fällt ${host} jetzt aus, startet dieser Server von selbst auf ${to} und verliert keine Änderung.`,
    needs_person: (host, to) =>
      `Fällt ${host} jetzt aus, steht dieser Server, bis Sie ihn auf ${to} starten. Er verliert keine Änderung.`,
    switched_off: (host, to) => `Fällt ${host} jetzt aus, bleibt dieser Server aus; ${to} hat seinen Pool.`,
  },
  fates: {
    fails_over: (host, to, loss) =>
      `Fällt ${host} jetzt aus, startet dieser Server von selbst auf ${to} und verliert die Änderungen von bis zu ${loss}.`,
    needs_person: (host, to, loss) =>
      `Fällt ${host} jetzt aus, steht dieser Server, bis Sie ihn auf ${to} starten, und verliert die Änderungen von bis zu ${loss}.`,
    no_copy: (host) =>
      `Fällt ${host} jetzt aus, steht dieser Server: Kein anderer Host hat ein Replikat zum Starten.`,
    switched_off: (host, to) => `Fällt ${host} jetzt aus, bleibt dieser Server aus; ${to} hat sein Replikat.`,
  },
  change: 'Einstellungen ändern',
  settingsOf: (name) => `Replikation, Failover und Sicherungen von ${name}`,
  asDefaults: 'Wie die Vorgaben',
  defaultsAre: (summary) => `Die Vorgaben: ${summary}.`,
  jobsFirst: 'Ein Auftrag, der den Server auswählt, tritt an die Stelle der Vorgabe.',
  own: (value) => `${value} (eigene Einstellung)`,
  none: 'Keine',
  notCopied: 'Kein Auftrag repliziert diesen Server',
  notBackedUp: 'Kein Auftrag sichert diesen Server',
  apart: 'Getrennt von',
  apartHint: 'Server, mit denen er keinen Host teilen soll, durch Kommas getrennt. Darf leer sein.',
  together: 'Zusammen mit',
  togetherHint:
    'Server, mit denen er einen Host teilen soll. Er zieht erst um, wenn die Hosts ausgeglichen werden.',
};
