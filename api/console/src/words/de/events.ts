/** Events, in German. */
import { duration } from '../../lib/countdown';
import type { Words } from '../en';
import type { Told } from '../en/events';
import { count, many } from './counts';

const moment = new Intl.DateTimeFormat('de', { dateStyle: 'medium', timeStyle: 'short' });

const who = ({ of }: Told) => (of('by') === 'system' ? 'Das System' : of('by'));
const note = ({ of }: Told) => (of('note') === '' ? '' : ` („${of('note')}“)`);
const times = (n: string) => (n === '1' ? 'einmal' : `${count.format(Number(n))}-mal`);
const until = ({ of }: Told) =>
  ['', 'removed'].includes(of('until')) ? 'auf Dauer' : `bis ${moment.format(Date.parse(of('until')))}`;
/** Networks of one address are shown as addresses. */
const network = ({ of }: Told) => of('network').replace(/^([\d.]+)\/32$|^([\da-f:]+)\/128$/, '$1$2');
const alerts = ({ of }: Told) => `${of('kinds')} (${of('subjects')})`;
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

function pairing(of: Told['of']): string {
  if (of('address') !== '') return 'hat Replikate dieses Clusters';
  if (of('paired') === 'true') return 'darf seine Replikate hierher senden';
  return of('invited_until') === ''
    ? 'darf keine Replikate mehr senden'
    : 'ist eingeladen, seine Replikate hierher zu senden';
}

function fault({ of, host }: Told): string {
  const where = host(of('host'));
  const name = of('name');
  const isOver = of('over') === 'true';
  if (of('fault') === 'stalled') return `${where} hängt${isOver ? ' nicht mehr' : ''}.`;
  if (of('fault') === 'port')
    return `Ein Programm auf ${where} belegt den weitergeleiteten Port ${name}${isOver ? ' nicht mehr' : ''}.`;
  if (of('fault') === 'route')
    return `${where} kann die Adressen des Netzes „${name}“ ${isOver ? 'wieder' : 'nicht'} routen.`;
  const what =
    of('fault') === 'uplink'
      ? `Der Uplink von ${where} zum Netz „${name}“`
      : of('fault') === 'tunnel'
        ? `Der Tunnel von ${where} zu ${host(name)}`
        : `Der Pool „${name}“ von ${where}`;
  return `${what} ${isOver ? 'arbeitet wieder' : 'ist ausgefallen'}.`;
}

function routing({ of }: Told): string {
  const reach = of('span') === 'true' ? 'verbindet die Hosts' : 'endet an jedem Host';
  const hook = of('on_move') === '' ? '' : `; der Hook „${of('on_move')}“ leitet seine Adressen um`;
  return `Das Netz „${of('name')}“ ${of('routed') === 'true' ? 'wird geroutet' : reach}${hook}.`;
}

function probed({ of, host }: Told): string {
  const found =
    of('gateway') === ''
      ? 'erhält keine Antwort vom Gateway'
      : of('filter') === 'none'
        ? 'erreicht das Gateway'
        : 'verwirft die Pakete';
  return `${host(of('host'))} ${found} des Netzes „${of('network')}“.`;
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

const task = ({ of }: Told) =>
  `Die Aufgabe ${of('job').slice(0, 8)}${of('vps') === '' ? '' : ` für ${of('vps')}`}`;
const problem = ({ of }: Told) => (of('problem') === '' ? '' : `: „${of('problem')}“`);
const point = ({ of }: Told) =>
  `${of('kept_as') === 'backup' ? 'Die Sicherung' : 'Der Snapshot'} ${of('point').slice(0, 8)} von ${of('vps')}`;
const pool = ({ of, host }: Told) => `„${of('pool')}“ auf ${host(of('host'))}`;
const gibibytes = (bytes: string) => `${count.format(Math.round(Number(bytes) / 2 ** 27) / 8)} GiB`;
const items = (list: string) => list.split(', ').length;

const OUTCOMES: Record<string, string> = {
  passed: 'geschützt',
  unanswered: 'keine Antwort, der Schutz ist unbekannt',
  unprotected: 'nicht geschützt',
  'silent-afterwards': 'nach dem Test keine Antwort',
};

const NOTES: Record<string, (event: Told) => string> = {
  'stale-credential': ({ of }) =>
    `Ein Gerät mit veralteten Zugangsdaten unter ${of('source')} versucht es auf ${of('victim')} weiter mit einem alten Passwort.`,
  'spoof-suspected': ({ of }) =>
    `Pakete an ${of('victim')} tragen vermutlich die gefälschte Adresse ${of('source')}.`,
  'rule-observed': ({ of, rule }) =>
    `${of('source')} löste auf ${of('victim')} eine Regel aus: ${rule(of('rule'))}. Keine Sperre: Die Regel beobachtet nur, oder die Quelle ist eine geschützte Anlage oder ein Geschäftspartner.`,
  'victim-silent': ({ of }) => `${of('victim')} antwortet ${of('source')} nicht.`,
  'account-under-attack': ({ of }) => `Viele Absender raten das Passwort eines Kontos auf ${of('victim')}.`,
  'call-from-unknown': ({ of }) =>
    `Der unbekannte Anrufer ${of('source')} rief ${of('victim')} an, und der Anruf wurde angenommen.`,
  'business-partner': ({ of }) =>
    `${of('victim')} arbeitet mit ${of('source')} zusammen: ein Geschäftspartner.`,
  monitoring: ({ of }) =>
    `${of('source')} prüft nur regelmäßig, ob ${of('victim')} antwortet: eine Überwachung.`,
  'too-many-phones': ({ of }) =>
    `Die Telefonliste eines Sensors ist voll, und ${of('victim')} belegt das meiste davon. Falsche Passwörter aus den Büros dieser Anlage werden vorerst nur gemeldet.`,
  'certificate-refused': ({ of }) =>
    `${of('source')} lehnt das TLS-Zertifikat von ${of('victim')} ab, ${times(of('count'))}.`,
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
    SignedIn: ({ of, host }) =>
      `${of('by')} meldete sich von ${of('address')} aus an ${host(of('host'))} an.`,
    SignInsFailed: ({ of, host }) =>
      `Die Anmeldung an ${host(of('host'))} schlug fehl, ${times(of('count'))}.`,
    SessionsEnded: ({ of }) =>
      ({ 'signed-out': `${of('by')} meldete sich ab.`, revoked: `${of('by')} beendete Sitzungen.` })[
        of('cause')
      ] ?? 'Sitzungen sind abgelaufen.',
    ChangeRequested: ({ of }) =>
      of('credential') === 'local-token'
        ? 'Verlangt mit der CLI auf dem Host.'
        : `Verlangt ${of('credential') === 'api-token' ? 'mit einem API-Token' : 'in einer Sitzung'} von ${of('address')} aus.`,
    AttackObserved: ({ of, rule }) =>
      `${of('source')} griff ${of('victim')} an: ${rule(of('rule'))}, ${times(of('count'))}.`,
    NoteObserved: (event) =>
      NOTES[event.of('note')]?.(event) ??
      `Ein Sensor bemerkte etwas zwischen ${event.of('source')} und ${event.of('victim')}: ${event.of('note')}.`,
    StandingSeen: () => 'Ein Sensor meldete bekannte Quellen.',
    PhonesSpared: ({ of }) =>
      `Eine Sperre von ${of('source')} bei ${of('system')} lässt die funktionierenden Telefone durch.`,
    StandingRemoved: (event) =>
      `${who(event)} entfernte ${event.of('source')} bei allen Telefonanlagen aus den bekannten Quellen.`,
    AddressBlocked: (event) => {
      const { of, rule } = event;
      const why = of('rule') === '' ? `durch ${of('by')}${note(event)}` : `wegen: ${rule(of('rule'))}`;
      const port = /^port-at-system:(\d+)$/.exec(of('scope'))?.[1];
      if (port !== undefined)
        return `Port ${port} von ${of('source')} ist ${until(event)} nur bei ${of('victim')} gesperrt, ${why}.`;
      const where =
        of('scope') === 'around-phones'
          ? ` nur bei ${of('victim')} und außer den funktionierenden Telefonen`
          : '';
      return `${of('source')} ist ${until(event)}${where} gesperrt, ${why}.`;
    },
    AddressReleased: (event) =>
      event.of('cause') === 'expired'
        ? `Die Sperre von ${event.of('source')} endete.`
        : `${who(event)} hob die Sperre von ${event.of('source')} auf.`,
    AddressDenied: (event) =>
      event.of('by') === ''
        ? `${network(event)} ist ${until(event)} gesperrt, nach ${event.of('blocks')} Sperren in 30 Tagen.`
        : `${who(event)} sperrte ${network(event)} ${until(event)}${note(event)}.`,
    AddressAllowed: (event) => `${who(event)} erlaubte ${network(event)} ${until(event)}${note(event)}.`,
    AddressDelisted: (event) => {
      const list = event.of('list') === 'allow' ? 'Erlaubnisliste' : 'Sperrliste';
      return event.of('cause') === 'expired'
        ? `Der Eintrag ${network(event)} auf der ${list} endete.`
        : `${who(event)} nahm ${network(event)} von der ${list}.`;
    },
    FeedSubscribed: (event) => `${who(event)} abonnierte den Feed „${event.of('feed')}“.`,
    FeedUnsubscribed: (event) => `${who(event)} bestellte den Feed „${event.of('feed')}“ ab.`,
    FeedRefreshed: ({ of }) =>
      `Der Feed „${of('feed')}“ hat jetzt ${many(Number(of('entries')), 'Eintrag', 'Einträge')}.`,
    UrlSealed: ({ of }) => `Der Cluster bewahrt die URL ${of('shortened')} verschlüsselt auf.`,
    FeedFailed: ({ of }) => `Der Feed „${of('feed')}“ ließ sich nicht abrufen: ${of('reason')}.`,
    HostEnrolled: ({ of }) => `Der Host ${of('name')} gehört als Nummer ${of('host')} zum Cluster.`,
    HostActive: ({ of, host }) => `${host(of('host'))} antwortet wieder.`,
    HostInactive: ({ of, host }) =>
      `${host(of('host'))} antwortet nicht; zuletzt gehört am ${moment.format(Date.parse(of('last_heard')))}.`,
    HostRemoved: (event) => `${who(event)} entfernte ${event.host(event.of('host'))} aus dem Cluster.`,
    HostKeyAnnounced: ({ of, host }) =>
      `${host(of('host'))} gab den Schlüssel bekannt, mit dem er das Log siegelt.`,
    HostSwitched: (event) =>
      `${who(event)} ließ ${event.host(event.of('host'))} ${event.of('mode') === 'watch' ? 'nicht mehr' : 'wieder'} sperren${note(event)}.`,
    ProtectionTested: ({ of, host }) =>
      `${host(of('tester'))} prüfte, ob ${host(of('host'))} die Anlage ${of('system')} schützt: ${OUTCOMES[of('outcome')] ?? of('outcome')}.`,
    JoinTokenIssued: (event) =>
      `${who(event)} gab ein Beitritts-Token aus, gültig bis ${moment.format(Date.parse(event.of('expires')))}.`,
    JoinTokenRevoked: (event) => `${who(event)} widerrief ein Beitritts-Token.`,
    AuthorityAdded: (event) => `${who(event)} fügte eine CA hinzu.`,
    AuthorityRetired: (event) => `${who(event)} löste eine CA ab.`,
    LicenseApplied: (event) =>
      `${who(event)} spielte die Lizenz ${event.of('license')} von „${event.of('customer')}“ ein: ${many(Number(event.of('host_limit')), 'Host', 'Hosts')} bis ${moment.format(Date.parse(event.of('expires_at')))}${event.of('forced') === 'true' ? ', anstelle einer neueren' : ''}.`,
    LicenseRemoved: (event) => `${who(event)} entfernte die Lizenz ${event.of('license')}.`,
    ChapterCut: ({ of }) => `Kapitel ${of('chapter')} des Logs endet mit Eintrag ${of('last')}.`,
    ChapterSealed: ({ of }) =>
      `Kapitel ${of('chapter')} des Logs ist gesiegelt: Spätere Änderungen fielen auf.`,
    SealWitnessed: ({ of, host }) =>
      `${host(of('host'))} unterschrieb das Siegel von Kapitel ${of('chapter')}.`,
    StateSaved: ({ of, host }) =>
      `${host(of('host'))} speicherte den Zustand am Ende von Kapitel ${of('chapter')}.`,
    MailServerSet: ({ of }) =>
      of('server') === ''
        ? 'Der Cluster hat keinen Mailserver mehr.'
        : `E-Mails gehen über ${of('server')}, Port ${of('port')}.`,
    NotificationsSet: () => 'Die Mitteilungen wurden geändert.',
    MailChosen: ({ of }) => `Die Auswahl der Mitteilungen für ${of('email')} wurde geändert.`,
    AlertMailsChosen: ({ of }) =>
      `${of('email')} erhält ${of('alerts') === 'true' ? '' : 'keine '}E-Mails über Alarme.`,
    MailTestRefused: ({ of }) => `Der Mailserver „${of('server')}“ hat eine Test-E-Mail nicht angenommen.`,
    MailTested: ({ of }) => `Der Mailserver „${of('server')}“ hat eine Test-E-Mail angenommen.`,
    LoginMailOrdered: ({ of }) => `${of('email')} erhält Zugangsdaten per E-Mail.`,
    MessagesQueued: ({ of }) =>
      `Der Postausgang hat neue ${of('to') === 'webhook' ? 'Nachrichten für den Webhook' : 'E-Mails'}.`,
    MessageClaimed: ({ of, host }) => `${host(of('host'))} sendet Nachricht ${of('message')}.`,
    MessageSent: ({ of, host }) => `${host(of('host'))} hat Nachricht ${of('message')} gesendet.`,
    MessageFailed: ({ of }) => `Nachricht ${of('message')} wurde nicht gesendet: „${of('reason')}“.`,
    AlertsRaised: (event) => `Alarm: ${alerts(event)}.`,
    AlertsEnded: (event) => `Entwarnung: ${alerts(event)}.`,
    AlertSilenced: ({ of }) =>
      of('seconds') === '0'
        ? `Der Alarm ${of('kind')} wird wieder gemeldet.`
        : `Der Alarm ${of('kind')} ist für ${seconds(of('seconds'))} stumm.`,
    AlertDismissed: ({ of }) => `Der Alarm ${of('kind')} wurde verworfen.`,
    SipAnswered: ({ of }) => `${of('vps')} antwortete zum ersten Mal auf SIP, auf Port ${of('port')}.`,
    FailoverSet: ({ of }) =>
      `Der Failover des Auftrags „${of('schedule')}“ ist ${FAILOVERS[of('failover')] ?? of('failover')}.`,
    LeaseTermsSet: ({ of, host }) =>
      ({
        running: `${host(of('host'))} erneuert seine Leases.`,
        stopped: `Palisade endet auf ${host(of('host'))}, dessen Server noch ${seconds(of('long_lease_seconds'))} weiterlaufen dürfen.`,
        shut_down: `${host(of('host'))} hat seine Server gestoppt und fährt herunter.`,
      })[of('state')] ?? null,
    LeasesWaived: ({ of }) =>
      `Die Lease von ${many(of('servers').split(', ').length, 'Server', 'Servern')} ${of('waived') === 'true' ? 'ist vorerst nicht nötig' : 'gilt wieder'}.`,
    JobDeadlineSet: ({ of }) =>
      `Eine Aufgabe wartet bis zu ${seconds(of('seconds'))} auf einen Moment ohne Gespräch.`,
    DrainSet: ({ of, host }) =>
      `${host(of('host'))} ${of('draining') === 'true' ? 'wird geräumt und nimmt keine neuen Server an' : 'erhält seine Server zurück'}.`,
    RepositoryDefined: ({ of }) =>
      `Die Sicherungen des Datasets „${of('name')}“ liegen in ${of('repository')}.`,
    StateBackedUp: ({ of }) => `Der Zustand des Clusters ist in „${of('name')}“ gesichert.`,
    RepositoryRemovalSet: ({ of }) =>
      `Der Cluster entfernt aus „${of('name')}“ ${of('never_deletes') === 'true' ? 'keine' : 'abgelaufene'} Sicherungen.`,
    RepositoryCheckBegun: ({ of }) =>
      `Eine Prüfung liest den Anteil ${of('share')} des Repositorys von „${of('name')}“.`,
    RepositoryExamined: ({ of }) =>
      `Das Repository von „${of('name')}“ ${of('integrity') === '' ? 'behält alle Sicherungen' : of('integrity') === 'whole' ? 'bestand seine Prüfung' : 'ist beschädigt'}.`,
    RecordCarried: () => 'Das Audit-Protokoll hat einen Eintrag des verlorenen Clusters.',
    StateRestored: ({ of }) =>
      `Der Cluster hat die Benutzer, Einstellungen, Listen und Jobs des Clusters ${of('previous')}.`,
    VpsAdopted: ({ of }) => `${of('vps')} wurde mit seinen Daten aufgenommen.`,
    SiteDefined: ({ of }) => `Der Cluster „${of('site')}“ ${pairing(of)}.`,
    SiteRemoved: ({ of }) => `Der Standort „${of('site')}“ wurde entfernt.`,
    SiteJudged: ({ of }) =>
      `Der Standort „${of('site')}“ antwortet ${of('answers') === 'true' ? 'wieder' : 'nicht'}.`,
    SitePointExpected: ({ of }) => `„${of('site')}“ sendet einen Wiederherstellungspunkt.`,
    SitePointReceived: ({ of }) => `Der Wiederherstellungspunkt ${of('point').slice(0, 8)} ist angekommen.`,
    SiteAllowlistSet: ({ of }) =>
      `Die Erlaubnisliste von „${of('site')}“ hat ${many(Number(of('networks')), 'Eintrag', 'Einträge')}.`,
    WhereaboutsSet: ({ of }) =>
      `${of('vps')} ${WHEREABOUTS[of('is')] ?? of('is')}, in der Kopplung mit „${of('site')}“.`,
    SourceServerSet: ({ of }) =>
      `${of('vps') || `Der Server ${of('id').slice(0, 8)}`} ist in „${of('site')}“ ${AT_SOURCE[of('state')] ?? of('state')}.`,
    PowerAtSiteSet: ({ of }) =>
      `${of('vps')} wurde in „${of('site')}“ ${of('on') === 'true' ? 'gestartet' : 'gestoppt'}.`,
    VpsImported: ({ of }) =>
      `${of('vps')} entsteht aus einem Archiv des Servers ${of('original').slice(0, 8)}.`,
    PartitionListed: ({ of }) =>
      `${of('network')} steht auf der ${of('list') === 'allow' ? 'Erlaubnisliste' : 'Sperrliste'} des Kunden ${of('partition')}.`,
    PartitionDelisted: ({ of }) =>
      `${of('network')} steht nicht mehr auf der ${of('list') === 'allow' ? 'Erlaubnisliste' : 'Sperrliste'} des Kunden ${of('partition')}.`,
    PartitionUnblocked: ({ of }) =>
      `${of('source')} ist für die Anlagen des Kunden ${of('partition')} entsperrt.`,
    UnblockEnded: ({ of }) =>
      `${of('source')} ist für ${of('partition') === '' ? 'keinen Kunden' : `den Kunden ${of('partition')} nicht`} mehr entsperrt.`,
    PartitionCountriesSet: ({ of }) => `Der Kunde ${of('partition')} hat seine Länder gewählt.`,
    NetworkOffered: ({ of }) =>
      `Das Netz „${of('network')}“ ist ${of('partition') === '' ? 'allen Kunden' : `dem Kunden ${of('partition')}`} ${of('offered') === 'true' ? '' : 'nicht mehr '}angeboten.`,
    UsageRecorded: ({ of, host }) =>
      `Ein Tag der Nutzung auf ${host(of('host'))} ist für ${of('month')} gebucht.`,
    MessageDeferred: ({ of }) =>
      `Nachricht ${of('message')} wartet auf Wunsch des Empfängers ${seconds(of('seconds'))}: „${of('reason')}“.`,

    StrikesCounted: () => 'Ein Sensor meldete Fehlversuche, die allein noch kein Angriff sind.',
    AttackRolledUp: ({ of }) =>
      `Die Angriffe aus Kapitel ${of('chapter')} sind nach Tag, Host und Art gezählt.`,
    RetentionCut: ({ of }) => `Die Daten der Angriffe bis Kapitel ${of('chapter')} sind gelöscht.`,
    SettingsChanged: (event) => `${who(event)} änderte die Einstellungen der Firewall.`,
    GeoDatabaseChosen: (event) =>
      `${who(event)} wählte die Länderdatenbank vom ${moment.format(Date.parse(event.of('built_at')))}.`,
    EndpointNamed: (event) =>
      `${who(event)} nannte die Telefonanlage ${network(event)} „${event.of('name')}“.`,
    EndpointUnnamed: (event) => `${who(event)} entfernte den Namen der Telefonanlage ${network(event)}.`,
    HostModeSet: (event) =>
      `${who(event)} ${event.of('mode') === 'watch' ? `nahm ${event.host(event.of('host'))} vom Schutz aus` : `nahm ${event.host(event.of('host'))} wieder in den Schutz auf`}${note(event)}.`,
    HostRenumbered: ({ of, host }) => `${host(of('host'))} hat jetzt diese Adressen: ${of('addresses')}.`,
    HostVersionsReported: ({ of, host }) =>
      `${host(of('host'))} läuft mit Palisade ${of('version')} auf Linux ${of('kernel')}.`,
    SpoolDropped: ({ of, host }) =>
      `${host(of('host'))} verwarf ${many(Number(of('count')), 'Beobachtung', 'Beobachtungen')}, weil sein Zwischenspeicher voll war.`,
    ClusterForced: (event) =>
      `${who(event)} ließ ${event.host(event.of('host'))} allein als neuen Cluster weiterlaufen.`,
    TailLossAccepted: (event) =>
      `${who(event)} schnitt auf ${event.host(event.of('host'))} das beschädigte Ende des Logs nach Eintrag ${event.of('last')} ab.`,
    LevelRaised: ({ of }) => `Alle Hosts lesen jetzt die Ereignisse der Stufe ${of('level')}.`,
    LogRanAhead: ({ of }) =>
      `Das Log geht der Uhr des Leaders voraus, die ${moment.format(Date.parse(of('clock')))} zeigt.`,

    PartitionCreated: ({ of }) => `Der Kunde ${of('partition')} wurde angelegt.`,
    PartitionRemoved: ({ of }) => `Der Kunde ${of('partition')} wurde entfernt.`,
    PartitionSuspended: ({ of }) =>
      `Der Kunde ${of('partition')} ${of('removing') === 'true' ? 'wird entfernt' : 'ist ausgesetzt'}${of('reason') === '' ? '' : ` („${of('reason')}“)`}.`,
    PartitionDescribed: ({ of }) => `Die Angaben zum Kunden ${of('partition')} wurden geändert.`,
    BatchOrdered: (told) =>
      `${who(told)} hat für ${told.of('servers')} Server beauftragt: ${BATCH_WORKS[told.of('work')] ?? told.of('work')}.`,
    BatchAdvanced: ({ of }) => `Eine Aktion für mehrere Server ist bei ${of('servers')} davon vorangekommen.`,
    UpdateDefined: ({ of }) => `Die Aktion führt in jedem Server ${of('program')} aus.`,
    BatchCancelled: () => 'Eine Aktion für mehrere Server wurde abgebrochen.',
    PartitionResumed: ({ of }) => `Der Kunde ${of('partition')} ist wieder aktiv.`,
    RoleDefined: ({ of }) => `Die Rolle ${of('role')} wurde festgelegt.`,
    RoleRemoved: ({ of }) => `Die Rolle ${of('role')} wurde entfernt.`,
    UserCreated: ({ of }) => `Der Benutzer ${of('email')} wurde mit der Rolle ${of('role')} angelegt.`,
    UserChanged: ({ of }) => `Der Benutzer ${of('email')} wurde geändert.`,
    UserRemoved: ({ of }) => `Der Benutzer ${of('email')} wurde entfernt.`,
    UserSignedIn: ({ of, host }) =>
      `${of('email')} meldete sich von ${of('address')} aus an ${host(of('host'))} an.`,
    PasswordLinkIssued: (event) =>
      `${event.of('email')} erhielt einen Link für ein neues Passwort, gültig ${until(event)}.`,
    PasswordSet: ({ of }) => `${of('email')} hat ein neues Passwort.`,
    TotpEnrolled: ({ of }) => `${of('email')} richtete einen zweiten Faktor ein.`,
    TotpRemoved: ({ of }) => `Der zweite Faktor von ${of('email')} wurde entfernt.`,
    TotpFailed: ({ of }) => `Für ${of('email')} wurde ein falscher Code eingegeben.`,
    SessionsUsed: ({ of }) => `Ein Host nahm ${many(items(of('sessions')), 'Sitzung', 'Sitzungen')} an.`,
    ApiTokenCreated: ({ of }) => `Das API-Token „${of('token_name')}“ von ${of('email')} wurde angelegt.`,
    ApiTokensRevoked: ({ of }) =>
      `${of('email')} verlor ${many(items(of('tokens')), 'API-Token', 'API-Token')} durch Widerruf.`,
    ApiTokensUsed: () => 'Ein Host nahm API-Token an.',
    CallerIdentified: ({ of }) =>
      `Die Anfrage ${[of('method'), of('path')].join(' ').trim()} kam von ${of('email') || 'einem Administrator des Hosts'}.`.replace(
        '  ',
        ' ',
      ),
    RequestNoted: ({ of }) =>
      `Die Anfrage ${of('method')} ${of('path')} von ${of('email') || of('from')} erhielt die Antwort ${of('status')}.`,
    OldEventsExpire: () => 'Routine und automatische Sperren früherer Versionen verfallen nun ebenfalls.',
    AuditRetentionSet: ({ of }) =>
      `Das Audit-Log wird ${/^\d+$/.test(of('days')) ? `${count.format(Number(of('days')))} Tage` : 'unbegrenzt'} aufbewahrt.`,

    HostSurveyed: ({ of, host }) =>
      `Der Engine-Dienst von ${host(of('host'))} ${of('answers') === 'true' ? 'meldete, was er kann' : 'antwortet nicht'}.`,
    CapacityMeasured: ({ of, host }) =>
      `${host(of('host'))} hat ${gibibytes(of('memory_bytes'))} Arbeitsspeicher und ${many(Number(of('processors')), 'Prozessor', 'Prozessoren')}.`,
    OverbookingSet: ({ of }) =>
      `Server dürfen ${of('memory_percent')} % des Arbeitsspeichers eines Hosts belegen.`,
    LimitsImposed: ({ of }) => `Der Anbieter hat Grenzen für Server von ${of('partition')} gesetzt.`,
    JobCharged: ({ of }) => `Die Aufgabe ${of('job').slice(0, 8)} zählt für die Kontingente ihres Kunden.`,
    CallRecordsSet: ({ of }) =>
      `Anrufe${of('partition') === '' ? '' : ` von ${of('partition')}`} werden ${kept(of('summary_days'))} aufbewahrt, ihre SIP-Nachrichten ${kept(of('message_days'))}${of('size_bytes') === '' ? '' : `; jeder Host hat dafür ${gibibytes(of('size_bytes'))}`}.`,
    CallsRead: ({ of }) =>
      `Die ${of('access') === 'messages' ? 'SIP-Nachrichten' : 'Anrufe'} von ${of('system')} wurden eingesehen.`,
    OutageEnded: ({ of }) =>
      of('from') === of('until')
        ? `${of('vps')} war durchgehend erreichbar.`
        : of('observed') === 'true'
          ? `${of('vps')} war ${of('seconds')} s lang nicht erreichbar.`
          : `${of('vps')} wurde ${of('seconds')} s lang nicht gesehen.`,
    RepositoryLocated: ({ of }) =>
      `Der Ordner des Repositorys ${of('name')} liegt ${of('remote') === 'true' ? 'auf einem anderen Rechner' : 'auf dem Host selbst'}.`,
    ReachabilityLost: ({ of }) => `${of('vps')} hat nicht mehr alle Weiterleitungen und Zertifikatsnamen.`,
    CertificateNoted: ({ of }) => `Das Log hat den öffentlichen Teil des Zertifikats für ${of('names')}.`,
    KeysExposed: ({ of }) =>
      `Die Zertifikate von ${of('vps')} werden ersetzt und widerrufen, weil andere ihre Schlüssel erhalten.`,
    CertificateRevoked: ({ of }) =>
      of('problem') === ''
        ? `Die CA widerrief ein Zertifikat für ${of('names')}.`
        : `Ein Zertifikat für ${of('names')} ließ sich nicht widerrufen: ${of('problem')}.`,
    RenewalRescheduled: ({ of }) => `Die CA wünscht eine andere Zeit für die Erneuerung von ${of('names')}.`,
    CallHabitsLearned: ({ of }) =>
      `Der Host hat gelernt, welche Auslandsanrufe bei ${of('vps')} üblich sind.`,
    DiallingLearned: ({ of }) => `Der Host hat gelernt, wie ${of('vps')} Rufnummern schreibt.`,
    HomeCountrySet: ({ of }) =>
      `Das Heimatland ${of('partition') === '' ? 'des Clusters' : `von ${of('partition')}`} wurde geändert.`,
    TollsAllowed: ({ of }) => `Die gestoppten Anrufe von ${of('vps')} sind gewollt und wieder erlaubt.`,
    PartitionTollsSet: ({ of }) => `Für ${of('partition')} ist gewählt, was auf Gebührenbetrug folgt.`,
    EncryptionSet: () =>
      'Die Verschlüsselung der Tunnel wurde geändert, oder neue Schlüssel wurden verlangt.',
    EncryptionObserved: () => 'Ein Host hat neue Schlüssel, oder seine Tunnel sind anders verschlüsselt.',
    HookLimitFound: ({ of }) => `Der Hook ${of('hook')} nennt ein anderes Limit seines Anbieters.`,
    WebhookTested: ({ of }) =>
      `Der Webhook hat eine Testnachricht ${of('accepted') === 'true' ? '' : 'nicht '}angenommen.`,
    PhonesCounted: ({ of }) => `Bei ${of('vps')} sind ${of('back')} von ${of('phones')} Telefonen zurück.`,
    TestCallSet: ({ of }) => `Das Konto für Testanrufe bei ${of('vps')} wurde geändert.`,
    TestCallMade: ({ of }) =>
      `Der Testanruf bei ${of('vps')} ist ${of('result') === 'works' ? 'gelungen' : 'fehlgeschlagen'}.`,
    VolumeMeasured: ({ of }) => `Das Volume von ${of('vps')} wurde gemessen.`,
    ServerRemembered: ({ of }) => `Der wiederhergestellte Zustand kannte den Server ${of('vps')}.`,
    BillingZoneSet: ({ of }) => `Die Monate der Nutzung folgen der Zeitzone ${of('time_zone')}.`,
    QuotasSet: ({ of }) => `Der Kunde ${of('partition')} hat neue Kontingente.`,
    PoolJudged: (event) =>
      `Der Pool ${pool(event)} ${event.of('nearly_full') === 'true' ? 'ist fast voll' : 'hat wieder Platz'}.`,
    NetworkDefined: ({ of }) => `Das Netz „${of('name')}“ hat ${of('range')} an der Bridge ${of('bridge')}.`,
    NetworkRemoved: ({ of }) => `Das Netz „${of('name')}“ wurde entfernt.`,
    NetworkClassified: ({ of }) =>
      `Die Bridge des Netzes „${of('name')}“ ${of('own') === 'true' ? 'legt Palisade selbst an' : 'gehört den Hosts'}.`,
    NetworkServicesSet: ({ of }) => `Nameserver und NAT des Netzes „${of('name')}“ wurden geändert.`,
    NetworkPolicySet: ({ of }) =>
      `VLAN, Adressbereich oder Nachbarn des Netzes „${of('name')}“ wurden geändert.`,
    NetworkReachSet: ({ of }) =>
      `Was das Netz „${of('name')}“ von Hosts und privaten Netzen erreicht, wurde geändert.`,
    PublicAddressesFound: ({ of, host }) => `${host(of('host'))} hat seine öffentlichen Adressen genannt.`,
    BridgeObserved: ({ of, host }) =>
      `${host(of('host'))} meldete den Zustand der Bridge des Netzes „${of('name')}“: ${of('bridge_state')}.`,
    NetworkRoutingSet: routing,
    AcmeSet: ({ of }) => `Zertifikate kommen von ${of('directory')}.`,
    CertificateNamesGiven: ({ of }) => `Der Kunde ${of('partition')} hat andere Namen für Zertifikate.`,
    CertificateChanged: ({ of }) =>
      `Das Zertifikat für ${of('dns_name')} ${of('change') === 'remove' ? 'wird nicht mehr erneuert' : 'wurde bestellt'}.`,
    CertificateIssued: ({ of }) => `Ein Zertifikat für ${of('names')} wurde ausgestellt.`,
    CertificateFailed: ({ of }) => `Die Bestellung eines Zertifikats für ${of('names')} ist fehlgeschlagen.`,
    CertificateInstalled: ({ of }) =>
      `Der Server ${of('vps')} ${of('problem') === '' ? 'hat sein neuestes Zertifikat' : 'zeigt sein neuestes Zertifikat nicht'}.`,
    ForwardSet: ({ of }) =>
      `${of('protocol').toUpperCase()} ${of('ports')} an ${of('address')} führt ${of('added') === 'true' ? 'jetzt' : 'nicht mehr'} zum Server ${of('vps')}.`,
    AddressRouted: ({ of, host }) =>
      of('problem') === ''
        ? `Ein Hook hat ${of('address')} zu ${host(of('host'))} umgeleitet.`
        : `Ein Hook konnte ${of('address')} nicht zu ${host(of('host'))} umleiten: ${of('problem')}.`,
    FaultObserved: fault,
    NetworkFenceSet: ({ of }) =>
      `Das Netz „${of('name')}“ nutzt Fencing durch ${of('fence') === 'gateway' ? 'sein Gateway' : 'die Mehrheit'}.`,
    FenceKeySet: () => 'Der Cluster hat einen Schlüssel für das Fencing durch Gateways.',
    PathProbed: probed,
    FenceStageSet: ({ of }) => `Für Server ${FENCE_STAGES[of('stage')] ?? of('stage')}.`,
    ServersAsked: ({ of, host }) => `${host(of('host'))} ${ANSWERS[of('answer')] ?? of('answer')}.`,
    VpsRanAlone: ({ of, host }) =>
      `${host(of('host'))} hat den Server ${of('vps')} ohne Mehrheit von einem Replikat gestartet.`,
    ImageDefined: ({ of }) => `Das Image „${of('image')}“ steht bereit.`,
    ImageUnpacked: (event) => `Ein Image wurde in den Pool ${pool(event)} entpackt.`,
    ImageRemoved: ({ of }) => `Das Image „${of('image')}“ wurde entfernt.`,
    VpsAdded: ({ of, host }) =>
      `Der Server ${of('vps')} des Kunden ${of('partition')} wurde auf ${host(of('host'))} angelegt.`,
    VpsChanged: ({ of }) => `Der Server ${of('vps')} wurde geändert.`,
    VpsPowerSet: ({ of }) => `Der Server ${of('vps')} soll ${of('on') === 'true' ? 'laufen' : 'stoppen'}.`,
    VpsObserved: (event) =>
      `Der Server ${event.of('vps')} ${CONDITIONS[event.of('condition')] ?? event.of('condition')}${problem(event)}.`,
    VpsMoved: (event) => `Der Server ${event.of('vps')} liegt jetzt im Pool ${pool(event)}.`,
    VpsRemoved: ({ of }) => `Der Server ${of('vps')} wurde entfernt.`,
    VpsKept: (event) => `Der Server ${event.of('vps')} lässt sich ${until(event)} zurückholen.`,
    VpsUndeleted: ({ of }) => `Der gelöschte Server ${of('vps')} kommt zurück.`,
    VpsPurged: ({ of }) => `Die Daten des gelöschten Servers ${of('vps')} werden vernichtet.`,
    PartitionKept: (event) => `Der Kunde ${event.of('partition')} lässt sich ${until(event)} zurückholen.`,
    PartitionUndeleted: ({ of }) =>
      `Der entfernte Kunde ${of('partition')} ${of('complete') === 'true' ? 'ist' : 'kommt'} zurück.`,
    PartitionPurged: ({ of }) => `Die Daten des entfernten Kunden ${of('former')} werden vernichtet.`,
    HostReplaced: ({ of, host }) =>
      `${host(of('host'))} wurde neu installiert und ersetzt Nummer ${of('former')}.`,
    VpsEntered: ({ of }) => `${ACCESSES[of('access')] ?? of('access')}, im Server ${of('vps')}.`,
    PacketsFiltered: ({ of }) =>
      `Der Anti-Spoofing-Filter des Servers ${of('vps')} meldete: ${of('packets') || 'nichts mehr'}.`,
    GuestSetupSealed: (event) => `${task(event)} hat die versiegelten Zugangsdaten eines neuen Servers.`,
    JobStarted: (event) => `${task(event)} begann: ${WORKS[event.of('work')] ?? event.of('work')}.`,
    JobPlanned: (event) => `${task(event)} hat die Schritte ${event.of('steps')}.`,
    JobStepDone: (event) => `${task(event)} beendete den Schritt ${event.of('step')}.`,
    JobStepFailed: (event) => `${task(event)} scheiterte im Schritt ${event.of('step')}${problem(event)}.`,
    JobHandedOver: (event) => `${task(event)} geht im Pool ${pool(event)} weiter.`,
    JobEnded: (event) =>
      `${task(event)} ${ENDINGS[event.of('ending')] ?? event.of('ending')}${problem(event)}.`,
    LeftoversNoted: () => 'Daten, die nicht mehr gebraucht werden, sind zum Löschen vorgemerkt.',
    LeftoverRemoved: (event) => `Vorgemerkte Daten im Pool ${pool(event)} wurden gelöscht.`,
    PointKept: (event) => `${point(event)} liegt im Pool ${pool(event)}.`,
    PointLost: (event) => `${point(event)} fehlt im Pool ${pool(event)}.`,
    PointMeasured: ({ of }) => `Der Snapshot ${of('point').slice(0, 8)} hat ${gibibytes(of('bytes'))}.`,
    PointChecked: (event) =>
      `${point(event)} bestand den Restore-Test${event.of('passed') === 'true' ? '' : ' nicht'}${problem(event)}.`,
    SnapshotRemoved: ({ of }) => `Der Snapshot „${of('label')}“ von ${of('vps')} wurde entfernt.`,
    DatasetDefined: (event) => `Das Dataset „${event.of('name')}“ liegt im Pool ${pool(event)}.`,
    DatasetRemoved: ({ of }) => `Das Dataset „${of('name')}“ wurde entfernt.`,
    ScheduleDefined: ({ of }) =>
      `Der Auftrag „${of('schedule')}“ ${of('enabled') === 'true' ? `läuft alle ${seconds(String(Number(of('cycle_minutes')) * 60))}` : 'ist ausgeschaltet'}.`,
    ScheduleRemoved: ({ of }) => `Der Auftrag „${of('schedule')}“ wurde entfernt.`,
    SlotsReset: ({ of }) =>
      `Die Termine des Auftrags „${of('schedule')}“ zählen ab ${moment.format(Date.parse(of('after')))} neu.`,
    RunClaimed: ({ of }) =>
      `Ein Lauf des Auftrags „${of('schedule')}“ ${of('skipped') === '' ? `begann, mit ${many(Number(of('servers')), 'Server', 'Servern')}` : 'fiel aus'}.`,
    DefaultsSet: ({ of }) =>
      `Die Vorgaben sind: Replikation ${of('copy_every') === 'off' ? 'aus' : `alle ${of('copy_every')}`}, Failover ${FAILOVERS[of('failover')] ?? of('failover')}, Sicherungen ${['off', 'default'].includes(of('backup')) ? 'aus' : `in „${of('backup')}“`}, Restore-Tests ${of('prove_every') === 'off' ? 'aus' : `alle ${of('prove_every')}`}.`,
    ChoicesFound: () => 'Das Upgrade lässt die Einstellungen, die vorher gewählt wurden, unverändert.',
    DefaultsFollowed: ({ of }) =>
      `Der Auftrag „${of('schedule')}“ folgt ${of('follows') === 'true' ? '' : 'nicht mehr '}den Vorgaben.`,
    RoundClaimed: ({ of }) =>
      `Eine Runde der Replikation begann, mit ${many(Number(of('servers')), 'Server', 'Servern')}.`,
    RoutinesBegun: ({ of }) =>
      `Die regelmäßige Replikation von ${many(Number(of('servers')), 'Server', 'Servern')} begann.`,
    RoutinesAdvanced: ({ of }) =>
      `Regelmäßige Replikation: ${of('unchanged')} unverändert, ${of('changed')} verändert, ${of('copied')} repliziert, ${of('dropped')} aufgegeben.`,
    SpentPointsRemoved: ({ of, host }) =>
      `${host(of('host'))} entfernte ${many(Number(of('servers')), 'alten Snapshot', 'alte Snapshots')}.`,
    LinkJudged: ({ of }) =>
      `Die Leitung des Auftrags „${of('schedule')}“ zu ${of('target')} ist ${of('slow') === 'true' ? 'langsam' : 'wieder schnell genug'}.`,
    MessagesRetried: ({ of }) =>
      `Der Postausgang versucht ${many(Number(of('messages')), 'Nachricht', 'Nachrichten')} erneut.`,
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
