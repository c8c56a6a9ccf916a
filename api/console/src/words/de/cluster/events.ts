import { duration } from '../../../lib/countdown';
import type { Words } from '../../en';
import type { EventContext } from '../../en/cluster/events';
import { count, many } from '../counts';

const moment = new Intl.DateTimeFormat('de', { dateStyle: 'medium', timeStyle: 'short' });

const actor = ({ field }: EventContext) => (field('by') === 'system' ? 'Das System' : field('by'));
const note = ({ field }: EventContext) => (field('note') === '' ? '' : ` („${field('note')}“)`);
const times = (n: string) => (n === '1' ? 'einmal' : `${count.format(Number(n))}-mal`);
const until = ({ field }: EventContext) =>
  ['', 'removed'].includes(field('until')) ? 'auf Dauer' : `bis ${moment.format(Date.parse(field('until')))}`;
/** Networks of one address are shown as addresses. */
const network = ({ field }: EventContext) =>
  field('network').replace(/^([\d.]+)\/32$|^([\da-f:]+)\/128$/, '$1$2');
const alerts = ({ field }: EventContext) => `${field('kinds')} (${field('subjects')})`;
const kept = (days: string) => (days === '0' ? 'nicht' : many(Number(days), 'Tag', 'Tage'));
const seconds = (n: string) => duration(Number(n) * 1000);

const FAILOVERS: Record<string, string> = {
  automatic: 'automatisch',
  manual: 'manuell',
  forced: 'erzwungen',
};
const BATCH_WORKS: Record<string, string> = {
  start: 'starten',
  stop: 'stoppen',
  restart: 'neu starten',
  move: 'verschieben',
  replicate: 'replizieren',
  backup: 'sichern',
  update: 'aktualisieren',
};
const WHEREABOUTS: Record<string, string> = {
  at_site: 'läuft am Standort',
  returning: 'kehrt zu seiner Quelle zurück',
  at_source: 'ist bei seiner Quelle',
};

const AT_SOURCE: Record<string, string> = {
  running: 'eingeschaltet',
  stopped: 'gestoppt',
  suspended: 'gesperrt',
  deleted: 'gelöscht',
};

function pairing(field: EventContext['field']): string {
  if (field('address') !== '') return 'hat Replikate dieses Clusters';
  if (field('paired') === 'true') return 'darf seine Replikate hierher senden';
  return field('invited_until') === ''
    ? 'darf keine Replikate mehr senden'
    : 'ist eingeladen, seine Replikate hierher zu senden';
}

function fault({ field, host }: EventContext): string {
  const where = host(field('host'));
  const name = field('name');
  const isOver = field('over') === 'true';
  if (field('fault') === 'stalled') return `${where} hängt${isOver ? ' nicht mehr' : ''}.`;
  if (field('fault') === 'port')
    return `Ein Programm auf ${where} belegt den weitergeleiteten Port ${name}${isOver ? ' nicht mehr' : ''}.`;
  if (field('fault') === 'route')
    return `${where} kann die Adressen des Netzes „${name}“ ${isOver ? 'wieder' : 'nicht'} routen.`;
  const what =
    field('fault') === 'uplink'
      ? `Der Uplink von ${where} zum Netz „${name}“`
      : field('fault') === 'tunnel'
        ? `Der Tunnel von ${where} zu ${host(name)}`
        : `Der Pool „${name}“ von ${where}`;
  return `${what} ${isOver ? 'arbeitet wieder' : 'ist ausgefallen'}.`;
}

function routing({ field }: EventContext): string {
  const reach = field('span') === 'true' ? 'verbindet die Hosts' : 'endet an jedem Host';
  const hook = field('on_move') === '' ? '' : `; der Hook „${field('on_move')}“ leitet seine Adressen um`;
  return `Das Netz „${field('name')}“ ${field('routed') === 'true' ? 'wird geroutet' : reach}${hook}.`;
}

function probed({ field, host }: EventContext): string {
  const found =
    field('gateway') === ''
      ? 'erhält keine Antwort vom Gateway'
      : field('filter') === 'none'
        ? 'erreicht das Gateway'
        : 'verwirft die Pakete';
  return `${host(field('host'))} ${found} des Netzes „${field('network')}“.`;
}

const FENCE_STAGES: Record<string, string> = {
  off: 'ist das Fencing durch das Gateway aus',
  arming: 'beginnt das Fencing durch das Gateway',
  armed: 'gilt das Fencing durch das Gateway',
  disarming: 'endet das Fencing durch das Gateway',
};
const ANSWERS: Record<string, string> = {
  yes: 'erhält Antwort von Servern eines anderen Hosts',
  no: 'erhält keine Antwort von Servern eines anderen Hosts',
  unknown: 'fragt nicht mehr nach Servern eines anderen Hosts',
};

const WORKS: Record<string, string> = {
  make_pool: 'Pool anlegen',
  grow_pool: 'Pool vergrößern',
  remove_pool: 'Pool entfernen',
  scrub_pool: 'Pool prüfen',
  replace_disk: 'Platte tauschen',
  adopt_pool: 'Pool aufnehmen',
  create: 'Anlegen',
  clone: 'Klonen',
  restore: 'Wiederherstellen',
  delete: 'Löschen',
  replicate: 'Replizieren',
  backup: 'Sichern',
  move: 'Umziehen',
  takeover: 'Übernehmen',
  drill: 'Restore-Test',
  add_image: 'Image hinzufügen',
  snapshot: 'Snapshot anlegen',
  rollback: 'Zurücksetzen',
  restart: 'Neu starten',
  stop: 'Stoppen',
  import: 'Importieren',
  update: 'Aktualisieren',
  tidy_repository: 'Repository aufräumen',
};
const ENDINGS: Record<string, string> = {
  completed: 'ist abgeschlossen',
  failed: 'schlug fehl',
  cancelled: 'wurde abgebrochen',
};
const CONDITIONS: Record<string, string> = {
  running: 'läuft',
  stopped: 'ist gestoppt',
  failed: 'ist ausgefallen',
};
const ACCESSES: Record<string, string> = {
  shell: 'Eine Shell wurde geöffnet',
  command: 'Ein Befehl wurde ausgeführt',
  output: 'Die Ausgabe wurde gelesen',
  download: 'Dateien wurden heruntergeladen',
  upload: 'Dateien wurden hochgeladen',
  export: 'Ein Export wurde erstellt',
  console: 'Die serielle Konsole wurde geöffnet',
  screen: 'Der Bildschirm wurde geöffnet',
  password: 'Das Passwort von root wurde gesetzt',
};

const task = ({ field }: EventContext) =>
  `Die Aufgabe ${field('job').slice(0, 8)}${field('vps') === '' ? '' : ` für ${field('vps')}`}`;
const problem = ({ field }: EventContext) => (field('problem') === '' ? '' : `: „${field('problem')}“`);
const point = ({ field }: EventContext) =>
  `${field('kept_as') === 'backup' ? 'Die Sicherung' : 'Der Snapshot'} ${field('point').slice(0, 8)} von ${field('vps')}`;
const pool = ({ field, host }: EventContext) => `„${field('pool')}“ auf ${host(field('host'))}`;
const gibibytes = (bytes: string) => `${count.format(Math.round(Number(bytes) / 2 ** 27) / 8)} GiB`;
const items = (list: string) => list.split(', ').length;

const OUTCOMES: Record<string, string> = {
  passed: 'geschützt',
  unanswered: 'keine Antwort, der Schutz ist unbekannt',
  unprotected: 'nicht geschützt',
  'silent-afterwards': 'nach dem Test keine Antwort',
};

const NOTES: Record<string, (event: EventContext) => string> = {
  'stale-credential': ({ field }) =>
    `Ein Gerät mit veralteten Zugangsdaten unter ${field('source')} versucht es auf ${field('victim')} weiter mit einem alten Passwort.`,
  'spoof-suspected': ({ field }) =>
    `Pakete an ${field('victim')} tragen vermutlich die gefälschte Adresse ${field('source')}.`,
  'rule-observed': ({ field, rule }) =>
    `${field('source')} löste auf ${field('victim')} eine Regel aus: ${rule(field('rule'))}. Keine Sperre: Die Regel beobachtet nur, oder die Quelle ist eine geschützte Anlage oder ein Geschäftspartner.`,
  'victim-silent': ({ field }) => `${field('victim')} antwortet ${field('source')} nicht.`,
  'account-under-attack': ({ field }) =>
    `Viele Absender raten das Passwort eines Kontos auf ${field('victim')}.`,
  'call-from-unknown': ({ field }) =>
    `Der unbekannte Anrufer ${field('source')} rief ${field('victim')} an, und der Anruf wurde angenommen.`,
  'business-partner': ({ field }) =>
    `${field('victim')} arbeitet mit ${field('source')} zusammen: ein Geschäftspartner.`,
  monitoring: ({ field }) =>
    `${field('source')} prüft nur regelmäßig, ob ${field('victim')} antwortet: eine Überwachung.`,
  'too-many-phones': ({ field }) =>
    `Die Telefonliste eines Sensors ist voll, und ${field('victim')} belegt das meiste davon. Falsche Passwörter aus den Büros dieser Anlage werden vorerst nur gemeldet.`,
  'certificate-refused': ({ field }) =>
    `${field('source')} lehnt das TLS-Zertifikat von ${field('victim')} ab, ${times(field('count'))}.`,
};

export const events: Words['events'] = {
  title: 'Ereignisse',
  about: 'Alles, was geschah, der Reihe nach. Nachträglich ändert sich nichts daran.',

  past: 'Die ganze Konsole, wie sie war',
  hourAgo: 'Vor einer Stunde',
  yesterday: 'Gestern Mittag',
  weekAgo: 'Vor einer Woche',
  moment: 'Anderer Zeitpunkt',
  begins: (time) => `Das Log reicht bis ${time} zurück`,
  openConsole: 'Konsole von damals öffnen',
  openLog: 'Nur Ereignisse bis dahin zeigen',

  kind: 'Was',
  kinds: {
    all: 'Alles',
    attacks: 'Angriffe',
    blocks: 'Sperren',
    lists: 'Listen und Feeds',
    settings: 'Einstellungen',
    hosts: 'Hosts',
    servers: 'Virtuelle Server',
    copies: 'Regelmäßige Replikation',
    alerts: 'Alarme',
    access: 'Anmeldungen',
    mail: 'E-Mail und Webhook',
    log: 'Pflege des Logs',
  },
  source: 'Adresse, Server, Kunde oder Host',
  sourceWrong: (text) => `„${text}“ ist noch keine ganze Adresse und kein Netz.`,
  host: 'Host',
  allHosts: 'Alle Hosts',

  entry: 'Nummer',
  time: 'Zeit',
  happened: 'Was geschah',
  by: 'Durch',
  on: (host) => `auf ${host}`,
  actions: 'Aktionen',
  caption: 'Einträge des Logs, die neuesten zuerst',
  more: (n) => `und ${many(n, 'weiteres Ereignis', 'weitere Ereignisse')}`,
  open: (index) => `Eintrag ${count.format(index)}`,
  then: (index) => `Die Konsole nach Eintrag ${count.format(index)}`,
  before: 'Die Konsole davor',
  after: 'Die Konsole danach',
  copy: 'Als Text kopieren',
  copied: (index) => `Eintrag ${count.format(index)} ist kopiert.`,
  observed: 'beobachtet',
  erased: 'Die Einzelheiten wurden nach Ablauf ihrer Frist gelöscht.',
  command: 'Befehl',

  sentences: {
    SignedIn: ({ field, host }) =>
      `${field('by')} meldete sich von ${field('address')} aus an ${host(field('host'))} an.`,
    SignInsFailed: ({ field, host }) =>
      `Die Anmeldung an ${host(field('host'))} schlug fehl, ${times(field('count'))}.`,
    SessionsEnded: ({ field }) =>
      ({ 'signed-out': `${field('by')} meldete sich ab.`, revoked: `${field('by')} beendete Sitzungen.` })[
        field('cause')
      ] ?? 'Sitzungen sind abgelaufen.',
    ChangeRequested: ({ field }) =>
      field('credential') === 'local-token'
        ? 'Verlangt mit der CLI auf dem Host.'
        : `Verlangt ${field('credential') === 'api-token' ? 'mit einem API-Token' : 'in einer Sitzung'} von ${field('address')} aus.`,
    AttackObserved: ({ field, rule }) =>
      `${field('source')} griff ${field('victim')} an: ${rule(field('rule'))}, ${times(field('count'))}.`,
    NoteObserved: (event) =>
      NOTES[event.field('note')]?.(event) ??
      `Ein Sensor bemerkte etwas zwischen ${event.field('source')} und ${event.field('victim')}: ${event.field('note')}.`,
    StandingSeen: () => 'Ein Sensor meldete bekannte Quellen.',
    PhonesSpared: ({ field }) =>
      `Eine Sperre von ${field('source')} bei ${field('system')} lässt die funktionierenden Telefone durch.`,
    StandingRemoved: (event) =>
      `${actor(event)} entfernte ${event.field('source')} bei allen Telefonanlagen aus den bekannten Quellen.`,
    AddressBlocked: (event) => {
      const { field, rule } = event;
      const why =
        field('rule') === '' ? `durch ${field('by')}${note(event)}` : `wegen: ${rule(field('rule'))}`;
      const port = /^port-at-system:(\d+)$/.exec(field('scope'))?.[1];
      if (port !== undefined)
        return `Port ${port} von ${field('source')} ist ${until(event)} nur bei ${field('victim')} gesperrt, ${why}.`;
      const where =
        field('scope') === 'around-phones'
          ? ` nur bei ${field('victim')} und außer den funktionierenden Telefonen`
          : '';
      return `${field('source')} ist ${until(event)}${where} gesperrt, ${why}.`;
    },
    AddressReleased: (event) =>
      event.field('cause') === 'expired'
        ? `Die Sperre von ${event.field('source')} endete.`
        : `${actor(event)} hob die Sperre von ${event.field('source')} auf.`,
    AddressDenied: (event) =>
      event.field('by') === ''
        ? `${network(event)} ist ${until(event)} gesperrt, nach ${event.field('blocks')} Sperren in 30 Tagen.`
        : `${actor(event)} sperrte ${network(event)} ${until(event)}${note(event)}.`,
    AddressAllowed: (event) => `${actor(event)} erlaubte ${network(event)} ${until(event)}${note(event)}.`,
    AddressDelisted: (event) => {
      const list = event.field('list') === 'allow' ? 'Erlaubnisliste' : 'Sperrliste';
      return event.field('cause') === 'expired'
        ? `Der Eintrag ${network(event)} auf der ${list} endete.`
        : `${actor(event)} nahm ${network(event)} von der ${list}.`;
    },
    FeedSubscribed: (event) => `${actor(event)} abonnierte den Feed „${event.field('feed')}“.`,
    FeedUnsubscribed: (event) => `${actor(event)} bestellte den Feed „${event.field('feed')}“ ab.`,
    FeedRefreshed: ({ field }) =>
      `Der Feed „${field('feed')}“ hat jetzt ${many(Number(field('entries')), 'Eintrag', 'Einträge')}.`,
    UrlSealed: ({ field }) => `Der Cluster bewahrt die URL ${field('shortened')} verschlüsselt auf.`,
    FeedFailed: ({ field }) => `Der Feed „${field('feed')}“ ließ sich nicht abrufen: ${field('reason')}.`,
    HostEnrolled: ({ field }) => `Der Host ${field('name')} gehört als Nummer ${field('host')} zum Cluster.`,
    HostActive: ({ field, host }) => `${host(field('host'))} antwortet wieder.`,
    HostInactive: ({ field, host }) =>
      `${host(field('host'))} antwortet nicht; zuletzt gehört am ${moment.format(Date.parse(field('last_heard')))}.`,
    HostRemoved: (event) => `${actor(event)} entfernte ${event.host(event.field('host'))} aus dem Cluster.`,
    HostKeyAnnounced: ({ field, host }) =>
      `${host(field('host'))} gab den Schlüssel bekannt, mit dem er das Log siegelt.`,
    HostSwitched: (event) =>
      `${actor(event)} ließ ${event.host(event.field('host'))} ${event.field('mode') === 'watch' ? 'nicht mehr' : 'wieder'} sperren${note(event)}.`,
    ProtectionTested: ({ field, host }) =>
      `${host(field('tester'))} prüfte, ob ${host(field('host'))} die Anlage ${field('system')} schützt: ${OUTCOMES[field('outcome')] ?? field('outcome')}.`,
    JoinTokenIssued: (event) =>
      `${actor(event)} gab ein Beitritts-Token aus, gültig bis ${moment.format(Date.parse(event.field('expires')))}.`,
    JoinTokenRevoked: (event) => `${actor(event)} widerrief ein Beitritts-Token.`,
    AuthorityAdded: (event) => `${actor(event)} fügte eine CA hinzu.`,
    AuthorityRetired: (event) => `${actor(event)} löste eine CA ab.`,
    LicenseApplied: (event) =>
      `${actor(event)} spielte die Lizenz ${event.field('license')} von „${event.field('customer')}“ ein: ${many(Number(event.field('host_limit')), 'Host', 'Hosts')} bis ${moment.format(Date.parse(event.field('expires_at')))}${event.field('forced') === 'true' ? ', anstelle einer neueren' : ''}.`,
    LicenseRemoved: (event) => `${actor(event)} entfernte die Lizenz ${event.field('license')}.`,
    ChapterCut: ({ field }) => `Kapitel ${field('chapter')} des Logs endet mit Eintrag ${field('last')}.`,
    ChapterSealed: ({ field }) =>
      `Kapitel ${field('chapter')} des Logs ist gesiegelt: Spätere Änderungen fielen auf.`,
    SealWitnessed: ({ field, host }) =>
      `${host(field('host'))} unterschrieb das Siegel von Kapitel ${field('chapter')}.`,
    StateSaved: ({ field, host }) =>
      `${host(field('host'))} speicherte den Zustand am Ende von Kapitel ${field('chapter')}.`,
    MailServerSet: ({ field }) =>
      field('server') === ''
        ? 'Der Cluster hat keinen Mailserver mehr.'
        : `E-Mails gehen über ${field('server')}, Port ${field('port')}.`,
    NotificationsSet: () => 'Die Mitteilungen wurden geändert.',
    MailChosen: ({ field }) => `Die Auswahl der Mitteilungen für ${field('email')} wurde geändert.`,
    AlertMailsChosen: ({ field }) =>
      `${field('email')} erhält ${field('alerts') === 'true' ? '' : 'keine '}E-Mails über Alarme.`,
    MailTestRefused: ({ field }) =>
      `Der Mailserver „${field('server')}“ hat eine Test-E-Mail nicht angenommen.`,
    MailTested: ({ field }) => `Der Mailserver „${field('server')}“ hat eine Test-E-Mail angenommen.`,
    LoginMailOrdered: ({ field }) => `${field('email')} erhält Zugangsdaten per E-Mail.`,
    MessagesQueued: ({ field }) =>
      `Der Postausgang hat neue ${field('to') === 'webhook' ? 'Nachrichten für den Webhook' : 'E-Mails'}.`,
    MessageClaimed: ({ field, host }) => `${host(field('host'))} sendet Nachricht ${field('message')}.`,
    MessageSent: ({ field, host }) => `${host(field('host'))} hat Nachricht ${field('message')} gesendet.`,
    MessageFailed: ({ field }) => `Nachricht ${field('message')} wurde nicht gesendet: „${field('reason')}“.`,
    AlertsRaised: (event) => `Alarm: ${alerts(event)}.`,
    AlertsEnded: (event) => `Entwarnung: ${alerts(event)}.`,
    AlertSilenced: ({ field }) =>
      field('seconds') === '0'
        ? `Der Alarm ${field('kind')} wird wieder gemeldet.`
        : `Der Alarm ${field('kind')} ist für ${seconds(field('seconds'))} stumm.`,
    AlertDismissed: ({ field }) => `Der Alarm ${field('kind')} wurde verworfen.`,
    SipAnswered: ({ field }) =>
      `${field('vps')} antwortete zum ersten Mal auf SIP, auf Port ${field('port')}.`,
    FailoverSet: ({ field }) =>
      `Der Failover des Auftrags „${field('schedule')}“ ist ${FAILOVERS[field('failover')] ?? field('failover')}.`,
    LeaseTermsSet: ({ field, host }) =>
      ({
        running: `${host(field('host'))} erneuert seine Leases.`,
        stopped: `Palisade endet auf ${host(field('host'))}, dessen Server noch ${seconds(field('long_lease_seconds'))} weiterlaufen dürfen.`,
        shut_down: `${host(field('host'))} hat seine Server gestoppt und fährt herunter.`,
      })[field('state')] ?? null,
    LeasesWaived: ({ field }) =>
      `Die Lease von ${many(field('servers').split(', ').length, 'Server', 'Servern')} ${field('waived') === 'true' ? 'ist vorerst nicht nötig' : 'gilt wieder'}.`,
    JobDeadlineSet: ({ field }) =>
      `Eine Aufgabe wartet bis zu ${seconds(field('seconds'))} auf einen Moment ohne Gespräch.`,
    DrainSet: ({ field, host }) =>
      `${host(field('host'))} ${field('draining') === 'true' ? 'wird geräumt und nimmt keine neuen Server an' : 'erhält seine Server zurück'}.`,
    RepositoryDefined: ({ field }) =>
      `Die Sicherungen des Datasets „${field('name')}“ liegen in ${field('repository')}.`,
    StateBackedUp: ({ field }) => `Der Zustand des Clusters ist in „${field('name')}“ gesichert.`,
    RepositoryRemovalSet: ({ field }) =>
      `Der Cluster entfernt aus „${field('name')}“ ${field('never_deletes') === 'true' ? 'keine' : 'abgelaufene'} Sicherungen.`,
    RepositoryCheckBegun: ({ field }) =>
      `Eine Prüfung liest den Anteil ${field('share')} des Repositorys von „${field('name')}“.`,
    RepositoryExamined: ({ field }) =>
      `Das Repository von „${field('name')}“ ${field('integrity') === '' ? 'behält alle Sicherungen' : field('integrity') === 'whole' ? 'bestand seine Prüfung' : 'ist beschädigt'}.`,
    RecordCarried: () => 'Das Audit-Protokoll hat einen Eintrag des verlorenen Clusters.',
    StateRestored: ({ field }) =>
      `Der Cluster hat die Benutzer, Einstellungen, Listen und Jobs des Clusters ${field('previous')}.`,
    VpsAdopted: ({ field }) => `${field('vps')} wurde mit seinen Daten aufgenommen.`,
    SiteDefined: ({ field }) => `Der Cluster „${field('site')}“ ${pairing(field)}.`,
    SiteRemoved: ({ field }) => `Der Standort „${field('site')}“ wurde entfernt.`,
    SiteJudged: ({ field }) =>
      `Der Standort „${field('site')}“ antwortet ${field('answers') === 'true' ? 'wieder' : 'nicht'}.`,
    SitePointExpected: ({ field }) => `„${field('site')}“ sendet einen Wiederherstellungspunkt.`,
    SitePointReceived: ({ field }) =>
      `Der Wiederherstellungspunkt ${field('point').slice(0, 8)} ist angekommen.`,
    SiteAllowlistSet: ({ field }) =>
      `Die Erlaubnisliste von „${field('site')}“ hat ${many(Number(field('networks')), 'Eintrag', 'Einträge')}.`,
    WhereaboutsSet: ({ field }) =>
      `${field('vps')} ${WHEREABOUTS[field('is')] ?? field('is')}, in der Kopplung mit „${field('site')}“.`,
    SourceServerSet: ({ field }) =>
      `${field('vps') || `Der Server ${field('id').slice(0, 8)}`} ist in „${field('site')}“ ${AT_SOURCE[field('state')] ?? field('state')}.`,
    PowerAtSiteSet: ({ field }) =>
      `${field('vps')} wurde in „${field('site')}“ ${field('on') === 'true' ? 'gestartet' : 'gestoppt'}.`,
    VpsImported: ({ field }) =>
      `${field('vps')} entsteht aus einem Archiv des Servers ${field('original').slice(0, 8)}.`,
    PartitionListed: ({ field }) =>
      `${field('network')} steht auf der ${field('list') === 'allow' ? 'Erlaubnisliste' : 'Sperrliste'} des Kunden ${field('partition')}.`,
    PartitionDelisted: ({ field }) =>
      `${field('network')} steht nicht mehr auf der ${field('list') === 'allow' ? 'Erlaubnisliste' : 'Sperrliste'} des Kunden ${field('partition')}.`,
    PartitionUnblocked: ({ field }) =>
      `${field('source')} ist für die Anlagen des Kunden ${field('partition')} entsperrt.`,
    UnblockEnded: ({ field }) =>
      `${field('source')} ist für ${field('partition') === '' ? 'keinen Kunden' : `den Kunden ${field('partition')} nicht`} mehr entsperrt.`,
    PartitionCountriesSet: ({ field }) => `Der Kunde ${field('partition')} hat seine Länder gewählt.`,
    NetworkOffered: ({ field }) =>
      `Das Netz „${field('network')}“ ist ${field('partition') === '' ? 'allen Kunden' : `dem Kunden ${field('partition')}`} ${field('offered') === 'true' ? '' : 'nicht mehr '}angeboten.`,
    UsageRecorded: ({ field, host }) =>
      `Ein Tag der Nutzung auf ${host(field('host'))} ist für ${field('month')} gebucht.`,
    MessageDeferred: ({ field }) =>
      `Nachricht ${field('message')} wartet auf Wunsch des Empfängers ${seconds(field('seconds'))}: „${field('reason')}“.`,

    StrikesCounted: () => 'Ein Sensor meldete Fehlversuche, die allein noch kein Angriff sind.',
    AttackRolledUp: ({ field }) =>
      `Die Angriffe aus Kapitel ${field('chapter')} sind nach Tag, Host und Art gezählt.`,
    RetentionCut: ({ field }) => `Die Daten der Angriffe bis Kapitel ${field('chapter')} sind gelöscht.`,
    SettingsChanged: (event) => `${actor(event)} änderte die Einstellungen der Firewall.`,
    GeoDatabaseChosen: (event) =>
      `${actor(event)} wählte die Länderdatenbank vom ${moment.format(Date.parse(event.field('built_at')))}.`,
    EndpointNamed: (event) =>
      `${actor(event)} nannte die Telefonanlage ${network(event)} „${event.field('name')}“.`,
    EndpointUnnamed: (event) => `${actor(event)} entfernte den Namen der Telefonanlage ${network(event)}.`,
    HostModeSet: (event) =>
      `${actor(event)} ${event.field('mode') === 'watch' ? `nahm ${event.host(event.field('host'))} vom Schutz aus` : `nahm ${event.host(event.field('host'))} wieder in den Schutz auf`}${note(event)}.`,
    HostRenumbered: ({ field, host }) =>
      `${host(field('host'))} hat jetzt diese Adressen: ${field('addresses')}.`,
    HostVersionsReported: ({ field, host }) =>
      `${host(field('host'))} läuft mit Palisade ${field('version')} auf Linux ${field('kernel')}.`,
    SpoolDropped: ({ field, host }) =>
      `${host(field('host'))} verwarf ${many(Number(field('count')), 'Beobachtung', 'Beobachtungen')}, weil sein Zwischenspeicher voll war.`,
    ClusterForced: (event) =>
      `${actor(event)} ließ ${event.host(event.field('host'))} allein als neuen Cluster weiterlaufen.`,
    TailLossAccepted: (event) =>
      `${actor(event)} schnitt auf ${event.host(event.field('host'))} das beschädigte Ende des Logs nach Eintrag ${event.field('last')} ab.`,
    LevelRaised: ({ field }) => `Alle Hosts lesen jetzt die Ereignisse der Stufe ${field('level')}.`,
    LogRanAhead: ({ field }) =>
      `Das Log geht der Uhr des Leaders voraus, die ${moment.format(Date.parse(field('clock')))} zeigt.`,

    PartitionCreated: ({ field }) => `Der Kunde ${field('partition')} wurde angelegt.`,
    PartitionRemoved: ({ field }) => `Der Kunde ${field('partition')} wurde entfernt.`,
    PartitionSuspended: ({ field }) =>
      `Der Kunde ${field('partition')} ${field('removing') === 'true' ? 'wird entfernt' : 'ist ausgesetzt'}${field('reason') === '' ? '' : ` („${field('reason')}“)`}.`,
    PartitionDescribed: ({ field }) => `Die Angaben zum Kunden ${field('partition')} wurden geändert.`,
    BatchOrdered: (event) =>
      `${actor(event)} hat für ${event.field('servers')} Server beauftragt: ${BATCH_WORKS[event.field('work')] ?? event.field('work')}.`,
    BatchAdvanced: ({ field }) =>
      `Eine Aktion für mehrere Server ist bei ${field('servers')} davon vorangekommen.`,
    UpdateDefined: ({ field }) => `Die Aktion führt in jedem Server ${field('program')} aus.`,
    BatchCancelled: () => 'Eine Aktion für mehrere Server wurde abgebrochen.',
    PartitionResumed: ({ field }) => `Der Kunde ${field('partition')} ist wieder aktiv.`,
    RoleDefined: ({ field }) => `Die Rolle ${field('role')} wurde festgelegt.`,
    RoleRemoved: ({ field }) => `Die Rolle ${field('role')} wurde entfernt.`,
    UserCreated: ({ field }) =>
      `Der Benutzer ${field('email')} wurde mit der Rolle ${field('role')} angelegt.`,
    UserChanged: ({ field }) => `Der Benutzer ${field('email')} wurde geändert.`,
    UserRemoved: ({ field }) => `Der Benutzer ${field('email')} wurde entfernt.`,
    UserSignedIn: ({ field, host }) =>
      `${field('email')} meldete sich von ${field('address')} aus an ${host(field('host'))} an.`,
    PasswordLinkIssued: (event) =>
      `${event.field('email')} erhielt einen Link für ein neues Passwort, gültig ${until(event)}.`,
    PasswordSet: ({ field }) => `${field('email')} hat ein neues Passwort.`,
    TotpEnrolled: ({ field }) => `${field('email')} richtete einen zweiten Faktor ein.`,
    TotpRemoved: ({ field }) => `Der zweite Faktor von ${field('email')} wurde entfernt.`,
    TotpFailed: ({ field }) => `Für ${field('email')} wurde ein falscher Code eingegeben.`,
    SessionsUsed: ({ field }) =>
      `Ein Host nahm ${many(items(field('sessions')), 'Sitzung', 'Sitzungen')} an.`,
    ApiTokenCreated: ({ field }) =>
      `Das API-Token „${field('token_name')}“ von ${field('email')} wurde angelegt.`,
    ApiTokensRevoked: ({ field }) =>
      `${field('email')} verlor ${many(items(field('tokens')), 'API-Token', 'API-Token')} durch Widerruf.`,
    ApiTokensUsed: () => 'Ein Host nahm API-Token an.',
    CallerIdentified: ({ field }) =>
      `Die Anfrage ${[field('method'), field('path')].join(' ').trim()} kam von ${field('email') || 'einem Administrator des Hosts'}.`.replace(
        '  ',
        ' ',
      ),
    RequestNoted: ({ field }) =>
      `Die Anfrage ${field('method')} ${field('path')} von ${field('email') || field('from')} erhielt die Antwort ${field('status')}.`,
    OldEventsExpire: () => 'Routine und automatische Sperren früherer Versionen verfallen nun ebenfalls.',
    AuditRetentionSet: ({ field }) =>
      `Das Audit-Log wird ${/^\d+$/.test(field('days')) ? `${count.format(Number(field('days')))} Tage` : 'unbegrenzt'} aufbewahrt.`,

    HostSurveyed: ({ field, host }) =>
      `Der Engine-Dienst von ${host(field('host'))} ${field('answers') === 'true' ? 'meldete, was er kann' : 'antwortet nicht'}.`,
    CapacityMeasured: ({ field, host }) =>
      `${host(field('host'))} hat ${gibibytes(field('memory_bytes'))} Arbeitsspeicher und ${many(Number(field('processors')), 'Prozessor', 'Prozessoren')}.`,
    OverbookingSet: ({ field }) =>
      `Server dürfen ${field('memory_percent')} % des Arbeitsspeichers eines Hosts belegen.`,
    LimitsImposed: ({ field }) => `Der Anbieter hat Grenzen für Server von ${field('partition')} gesetzt.`,
    JobCharged: ({ field }) =>
      `Die Aufgabe ${field('job').slice(0, 8)} zählt für die Kontingente ihres Kunden.`,
    CallRecordsSet: ({ field }) =>
      `Anrufe${field('partition') === '' ? '' : ` von ${field('partition')}`} werden ${kept(field('summary_days'))} aufbewahrt, ihre SIP-Nachrichten ${kept(field('message_days'))}${field('size_bytes') === '' ? '' : `; jeder Host hat dafür ${gibibytes(field('size_bytes'))}`}.`,
    CallsRead: ({ field }) =>
      `Die ${field('access') === 'messages' ? 'SIP-Nachrichten' : 'Anrufe'} von ${field('system')} wurden eingesehen.`,
    OutageEnded: ({ field }) =>
      field('from') === field('until')
        ? `${field('vps')} war durchgehend erreichbar.`
        : field('observed') === 'true'
          ? `${field('vps')} war ${field('seconds')} s lang nicht erreichbar.`
          : `${field('vps')} wurde ${field('seconds')} s lang nicht gesehen.`,
    RepositoryLocated: ({ field }) =>
      `Der Ordner des Repositorys ${field('name')} liegt ${field('remote') === 'true' ? 'auf einem anderen Rechner' : 'auf dem Host selbst'}.`,
    ReachabilityLost: ({ field }) =>
      `${field('vps')} hat nicht mehr alle Weiterleitungen und Zertifikatsnamen.`,
    CertificateNoted: ({ field }) =>
      `Das Log hat den öffentlichen Teil des Zertifikats für ${field('names')}.`,
    KeysExposed: ({ field }) =>
      `Die Zertifikate von ${field('vps')} werden ersetzt und widerrufen, weil andere ihre Schlüssel erhalten.`,
    CertificateRevoked: ({ field }) =>
      field('problem') === ''
        ? `Die CA widerrief ein Zertifikat für ${field('names')}.`
        : `Ein Zertifikat für ${field('names')} ließ sich nicht widerrufen: ${field('problem')}.`,
    RenewalRescheduled: ({ field }) =>
      `Die CA wünscht eine andere Zeit für die Erneuerung von ${field('names')}.`,
    CallHabitsLearned: ({ field }) =>
      `Der Host hat gelernt, welche Auslandsanrufe bei ${field('vps')} üblich sind.`,
    DiallingLearned: ({ field }) => `Der Host hat gelernt, wie ${field('vps')} Rufnummern schreibt.`,
    HomeCountrySet: ({ field }) =>
      `Das Heimatland ${field('partition') === '' ? 'des Clusters' : `von ${field('partition')}`} wurde geändert.`,
    TollsAllowed: ({ field }) => `Die gestoppten Anrufe von ${field('vps')} sind gewollt und wieder erlaubt.`,
    PartitionTollsSet: ({ field }) => `Für ${field('partition')} ist gewählt, was auf Gebührenbetrug folgt.`,
    EncryptionSet: () =>
      'Die Verschlüsselung der Tunnel wurde geändert, oder neue Schlüssel wurden verlangt.',
    EncryptionObserved: () => 'Ein Host hat neue Schlüssel, oder seine Tunnel sind anders verschlüsselt.',
    HookLimitFound: ({ field }) => `Der Hook ${field('hook')} nennt ein anderes Limit seines Anbieters.`,
    WebhookTested: ({ field }) =>
      `Der Webhook hat eine Testnachricht ${field('accepted') === 'true' ? '' : 'nicht '}angenommen.`,
    PhonesCounted: ({ field }) =>
      `Bei ${field('vps')} sind ${field('back')} von ${field('phones')} Telefonen zurück.`,
    TestCallSet: ({ field }) => `Das Konto für Testanrufe bei ${field('vps')} wurde geändert.`,
    TestCallMade: ({ field }) =>
      `Der Testanruf bei ${field('vps')} ist ${field('result') === 'works' ? 'gelungen' : 'fehlgeschlagen'}.`,
    VolumeMeasured: ({ field }) => `Das Volume von ${field('vps')} wurde gemessen.`,
    ServerRemembered: ({ field }) => `Der wiederhergestellte Zustand kannte den Server ${field('vps')}.`,
    BillingZoneSet: ({ field }) => `Die Monate der Nutzung folgen der Zeitzone ${field('time_zone')}.`,
    QuotasSet: ({ field }) => `Der Kunde ${field('partition')} hat neue Kontingente.`,
    PoolJudged: (event) =>
      `Der Pool ${pool(event)} ${event.field('nearly_full') === 'true' ? 'ist fast voll' : 'hat wieder Platz'}.`,
    NetworkDefined: ({ field }) =>
      `Das Netz „${field('name')}“ hat ${field('range')} an der Bridge ${field('bridge')}.`,
    NetworkRemoved: ({ field }) => `Das Netz „${field('name')}“ wurde entfernt.`,
    NetworkClassified: ({ field }) =>
      `Die Bridge des Netzes „${field('name')}“ ${field('own') === 'true' ? 'legt Palisade selbst an' : 'gehört den Hosts'}.`,
    NetworkServicesSet: ({ field }) => `Nameserver und NAT des Netzes „${field('name')}“ wurden geändert.`,
    NetworkPolicySet: ({ field }) =>
      `VLAN, Adressbereich oder Nachbarn des Netzes „${field('name')}“ wurden geändert.`,
    NetworkReachSet: ({ field }) =>
      `Was das Netz „${field('name')}“ von Hosts und privaten Netzen erreicht, wurde geändert.`,
    PublicAddressesFound: ({ field, host }) =>
      `${host(field('host'))} hat seine öffentlichen Adressen genannt.`,
    BridgeObserved: ({ field, host }) =>
      `${host(field('host'))} meldete den Zustand der Bridge des Netzes „${field('name')}“: ${field('bridge_state')}.`,
    NetworkRoutingSet: routing,
    AcmeSet: ({ field }) => `Zertifikate kommen von ${field('directory')}.`,
    CertificateNamesGiven: ({ field }) => `Der Kunde ${field('partition')} hat andere Namen für Zertifikate.`,
    CertificateChanged: ({ field }) =>
      `Das Zertifikat für ${field('dns_name')} ${field('change') === 'remove' ? 'wird nicht mehr erneuert' : 'wurde bestellt'}.`,
    CertificateIssued: ({ field }) => `Ein Zertifikat für ${field('names')} wurde ausgestellt.`,
    CertificateFailed: ({ field }) =>
      `Die Bestellung eines Zertifikats für ${field('names')} ist fehlgeschlagen.`,
    CertificateInstalled: ({ field }) =>
      `Der Server ${field('vps')} ${field('problem') === '' ? 'hat sein neuestes Zertifikat' : 'zeigt sein neuestes Zertifikat nicht'}.`,
    ForwardSet: ({ field }) =>
      `${field('protocol').toUpperCase()} ${field('ports')} an ${field('address')} führt ${field('added') === 'true' ? 'jetzt' : 'nicht mehr'} zum Server ${field('vps')}.`,
    AddressRouted: ({ field, host }) =>
      field('problem') === ''
        ? `Ein Hook hat ${field('address')} zu ${host(field('host'))} umgeleitet.`
        : `Ein Hook konnte ${field('address')} nicht zu ${host(field('host'))} umleiten: ${field('problem')}.`,
    FaultObserved: fault,
    NetworkFenceSet: ({ field }) =>
      `Das Netz „${field('name')}“ nutzt Fencing durch ${field('fence') === 'gateway' ? 'sein Gateway' : 'die Mehrheit'}.`,
    FenceKeySet: () => 'Der Cluster hat einen Schlüssel für das Fencing durch Gateways.',
    PathProbed: probed,
    FenceStageSet: ({ field }) => `Für Server ${FENCE_STAGES[field('stage')] ?? field('stage')}.`,
    ServersAsked: ({ field, host }) =>
      `${host(field('host'))} ${ANSWERS[field('answer')] ?? field('answer')}.`,
    VpsRanAlone: ({ field, host }) =>
      `${host(field('host'))} hat den Server ${field('vps')} ohne Mehrheit von einem Replikat gestartet.`,
    ImageDefined: ({ field }) => `Das Image „${field('image')}“ steht bereit.`,
    ImageUnpacked: (event) => `Ein Image wurde in den Pool ${pool(event)} entpackt.`,
    ImageRemoved: ({ field }) => `Das Image „${field('image')}“ wurde entfernt.`,
    VpsAdded: ({ field, host }) =>
      `Der Server ${field('vps')} des Kunden ${field('partition')} wurde auf ${host(field('host'))} angelegt.`,
    VpsChanged: ({ field }) => `Der Server ${field('vps')} wurde geändert.`,
    VpsPowerSet: ({ field }) =>
      `Der Server ${field('vps')} soll ${field('on') === 'true' ? 'laufen' : 'stoppen'}.`,
    VpsObserved: (event) =>
      `Der Server ${event.field('vps')} ${CONDITIONS[event.field('condition')] ?? event.field('condition')}${problem(event)}.`,
    VpsMoved: (event) => `Der Server ${event.field('vps')} liegt jetzt im Pool ${pool(event)}.`,
    VpsRemoved: ({ field }) => `Der Server ${field('vps')} wurde entfernt.`,
    VpsKept: (event) => `Der Server ${event.field('vps')} lässt sich ${until(event)} zurückholen.`,
    VpsUndeleted: ({ field }) => `Der gelöschte Server ${field('vps')} kommt zurück.`,
    VpsPurged: ({ field }) => `Die Daten des gelöschten Servers ${field('vps')} werden vernichtet.`,
    PartitionKept: (event) => `Der Kunde ${event.field('partition')} lässt sich ${until(event)} zurückholen.`,
    PartitionUndeleted: ({ field }) =>
      `Der entfernte Kunde ${field('partition')} ${field('complete') === 'true' ? 'ist' : 'kommt'} zurück.`,
    PartitionPurged: ({ field }) => `Die Daten des entfernten Kunden ${field('former')} werden vernichtet.`,
    HostReplaced: ({ field, host }) =>
      `${host(field('host'))} wurde neu installiert und ersetzt Nummer ${field('former')}.`,
    VpsEntered: ({ field }) => `${ACCESSES[field('access')] ?? field('access')}, im Server ${field('vps')}.`,
    PacketsFiltered: ({ field }) =>
      `Der Anti-Spoofing-Filter des Servers ${field('vps')} meldete: ${field('packets') || 'nichts mehr'}.`,
    GuestSetupSealed: (event) => `${task(event)} hat die versiegelten Zugangsdaten eines neuen Servers.`,
    JobStarted: (event) => `${task(event)} begann: ${WORKS[event.field('work')] ?? event.field('work')}.`,
    JobPlanned: (event) => `${task(event)} hat die Schritte ${event.field('steps')}.`,
    JobStepDone: (event) => `${task(event)} beendete den Schritt ${event.field('step')}.`,
    JobStepFailed: (event) => `${task(event)} scheiterte im Schritt ${event.field('step')}${problem(event)}.`,
    JobHandedOver: (event) => `${task(event)} geht im Pool ${pool(event)} weiter.`,
    JobEnded: (event) =>
      `${task(event)} ${ENDINGS[event.field('ending')] ?? event.field('ending')}${problem(event)}.`,
    LeftoversNoted: () => 'Daten, die nicht mehr gebraucht werden, sind zum Löschen vorgemerkt.',
    LeftoverRemoved: (event) => `Vorgemerkte Daten im Pool ${pool(event)} wurden gelöscht.`,
    PointKept: (event) => `${point(event)} liegt im Pool ${pool(event)}.`,
    PointLost: (event) => `${point(event)} fehlt im Pool ${pool(event)}.`,
    PointMeasured: ({ field }) =>
      `Der Snapshot ${field('point').slice(0, 8)} hat ${gibibytes(field('bytes'))}.`,
    PointChecked: (event) =>
      `${point(event)} bestand den Restore-Test${event.field('passed') === 'true' ? '' : ' nicht'}${problem(event)}.`,
    SnapshotRemoved: ({ field }) => `Der Snapshot „${field('label')}“ von ${field('vps')} wurde entfernt.`,
    DatasetDefined: (event) => `Das Dataset „${event.field('name')}“ liegt im Pool ${pool(event)}.`,
    DatasetRemoved: ({ field }) => `Das Dataset „${field('name')}“ wurde entfernt.`,
    ScheduleDefined: ({ field }) =>
      `Der Auftrag „${field('schedule')}“ ${field('enabled') === 'true' ? `läuft alle ${seconds(String(Number(field('cycle_minutes')) * 60))}` : 'ist ausgeschaltet'}.`,
    ScheduleRemoved: ({ field }) => `Der Auftrag „${field('schedule')}“ wurde entfernt.`,
    SlotsReset: ({ field }) =>
      `Die Termine des Auftrags „${field('schedule')}“ zählen ab ${moment.format(Date.parse(field('after')))} neu.`,
    RunClaimed: ({ field }) =>
      `Ein Lauf des Auftrags „${field('schedule')}“ ${field('skipped') === '' ? `begann, mit ${many(Number(field('servers')), 'Server', 'Servern')}` : 'fiel aus'}.`,
    DefaultsSet: ({ field }) =>
      `Die Vorgaben sind: Replikation ${field('copy_every') === 'off' ? 'aus' : `alle ${field('copy_every')}`}, Failover ${FAILOVERS[field('failover')] ?? field('failover')}, Sicherungen ${['off', 'default'].includes(field('backup')) ? 'aus' : `in „${field('backup')}“`}, Restore-Tests ${field('prove_every') === 'off' ? 'aus' : `alle ${field('prove_every')}`}.`,
    ChoicesFound: () => 'Das Upgrade lässt die Einstellungen, die vorher gewählt wurden, unverändert.',
    DefaultsFollowed: ({ field }) =>
      `Der Auftrag „${field('schedule')}“ folgt ${field('follows') === 'true' ? '' : 'nicht mehr '}den Vorgaben.`,
    RoundClaimed: ({ field }) =>
      `Eine Runde der Replikation begann, mit ${many(Number(field('servers')), 'Server', 'Servern')}.`,
    RoutinesBegun: ({ field }) =>
      `Die regelmäßige Replikation von ${many(Number(field('servers')), 'Server', 'Servern')} begann.`,
    RoutinesAdvanced: ({ field }) =>
      `Regelmäßige Replikation: ${field('unchanged')} unverändert, ${field('changed')} verändert, ${field('copied')} repliziert, ${field('dropped')} aufgegeben.`,
    SpentPointsRemoved: ({ field, host }) =>
      `${host(field('host'))} entfernte ${many(Number(field('servers')), 'alten Snapshot', 'alte Snapshots')}.`,
    LinkJudged: ({ field }) =>
      `Die Leitung des Auftrags „${field('schedule')}“ zu ${field('target')} ist ${field('slow') === 'true' ? 'langsam' : 'wieder schnell genug'}.`,
    MessagesRetried: ({ field }) =>
      `Der Postausgang versucht ${many(Number(field('messages')), 'Nachricht', 'Nachrichten')} erneut.`,
  },

  older: 'Ältere',
  newest: 'Zurück zu den neuesten',
  start: 'Das ist der erste Eintrag.',
  none: 'Noch ist nichts geschehen.',
  searching: 'Das Log wird durchsucht…',
  partial: 'Ein großer Teil des Logs wurde ohne Treffer durchsucht.',
  further: 'Weiter zurück suchen',
  audit: 'Um zu beweisen, wer was geändert hat, exportieren Sie das Log mit seinen Siegeln auf einem Host:',
  auditCommand: 'palisade audit export --data /var/lib/palisade/data > audit.jsonl',
};
