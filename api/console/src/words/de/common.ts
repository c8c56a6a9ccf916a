/** The texts of the frame and of what several pages share, in German. */

import type { common as english } from '../en/common';
import { count, many } from './counts';
import { titles } from './titles';

export const common: typeof english = {
  locale: 'de',
  product: 'Palisade',
  pageTitle: (page) => `${page} · Palisade`,

  titles,

  nav: {
    skip: 'Zum Inhalt',
    label: 'Seiten',
    attacks: 'Angriffe',
    recovery: 'Wiederherstellung',
    activity: 'Aktivität',
    settings: 'Einstellungen',
    account: 'Konto',
    menu: 'Menü',
    close: 'Schließen',
  },

  account: {
    open: (name) => `Konto ${name}`,
    until: (time) => `Angemeldet bis ${time}`,
    language: 'Sprache',
    theme: 'Farben',
    system: 'Wie das System',
    light: 'Hell',
    dark: 'Dunkel',
    noAdministrator: 'Dieser Cluster hat noch keinen Administrator mit eigenem Konto.',
    addAdministrator: 'Ersten Administrator anlegen',
    signOut: 'Abmelden',
    version: (version) => `Palisade ${version}`,
  },

  live: {
    live: 'Live',
    paused: 'Angehalten',
    connecting: 'Verbindet',
    lost: 'Verbindet neu',
    pause: 'Live-Anzeige anhalten',
    resume: 'Live-Anzeige fortsetzen',
    stale: (time) => `Stand von ${time}, die Verbindung wird neu aufgebaut.`,
    staleNever: 'Dieser Host hat noch nicht geantwortet. Es wird weiter versucht.',
    silent: 'Keine Antwort',
    silentSince: (host, time) => `${host} antwortet seit ${time} nicht.`,
    silentHelp: 'Diese Seite zeigt den Stand von damals und versucht es weiter.',
    consoleOf: (host) => `Konsole von ${host}`,
    pausedNote:
      'Die Live-Anzeige ist angehalten. Die Seite ändert sich erst wieder, wenn sie fortgesetzt wird.',
    newVersion: 'Eine neue Version von Palisade ist installiert.',
    reload: 'Neu laden',
  },

  license: {
    title: 'Lizenz',
    expiry: 'Ablaufdatum',
    limit: 'Host-Limit',
    used: (n) => `(${n} belegt)`,
    none: 'Keine Lizenz: Der Cluster braucht keine und hat weder Host-Limit noch Ablaufdatum.',
    failed: 'Die Lizenz konnte nicht geladen werden.',
    see: 'Zur Lizenz',
    expires: (day) => `Die Lizenz läuft am ${day} ab.`,
    expired: (day) => `Die Lizenz ist am ${day} abgelaufen.`,
    over: (hosts, limit) => `Der Cluster hat ${hosts} Hosts, seine Lizenz erlaubt ${limit}.`,
    joinUntil: (day) => `Hosts können bis zum ${day} beitreten.`,
    noJoin: 'Kein Host kann beitreten.',
    protects: 'Der Schutz läuft weiter.',
  },

  cluster: {
    noLeader: 'Die Hosts können sich gerade auf keine Änderung einigen; diese Seite kann veraltet sein.',
    noLeaderHelp:
      'Jeder Host sperrt weiter, was er selbst sieht. Ändern lässt sich erst wieder etwas, wenn die Mehrheit der Hosts antwortet.',
    noLeaderShort: 'Die Hosts können sich gerade auf keine Änderung einigen',
    removed: 'Dieser Host wurde aus dem Cluster entfernt.',
    removedHelp:
      'Diese Seite ist veraltet. Öffnen Sie die Konsole eines anderen Hosts und stoppen Sie diesen, oder lassen Sie ihn mit leerem Datenverzeichnis neu beitreten.',
    removedShort: 'Dieser Host wurde aus dem Cluster entfernt',
    diverged: (names) => `Der Zustand dieses Hosts wich vom Log ab (${names}).`,
    divergedHelp:
      'Er wurde neu aufgebaut und stimmt wieder. Heben Sie Datenverzeichnis und Log des Hosts für einen Fehlerbericht auf. Der Hinweis bleibt bis zum Neustart des Hosts.',
    lostShort: 'Dieser Host antwortet nicht',
    silent: (names, n) => `${names} ${n === 1 ? 'antwortet' : 'antworten'} nicht.`,
    silentHelp:
      'Ein abgeschnittener Host behält seine Sperren und schützt sich selbst, bekommt aber keine neuen von den anderen.',
    itsServers: (host) => `Server von ${host}`,
    watching: (names, n) => `${names} ${n === 1 ? 'beobachtet' : 'beobachten'} nur:`,
    watchingHelp: 'Angriffe werden dort aufgezeichnet, aber niemand wird gesperrt.',
    watchingNoReason: 'Die Firewall ist nicht in Gebrauch.',
    hosts: 'Hosts',
    catchingUp: 'holt auf',
    noAnswer: 'keine Antwort',
    blocking: 'schützt',
    watchOnly: 'beobachtet nur',
    failing: 'Firewall gestört',
    unknownFirewall: 'Firewall unbekannt',
    failingNow: (name) => `Die Firewall von ${name} lehnt Änderungen ab:`,
    failingHelp: 'Sperren erreichen den Kernel dort nicht.',
    failingNoReason: 'ohne Begründung.',
    thisHost: 'dieser Host',
    witness: 'Zeuge',
    unknownSince: (time) => `unbekannt seit ${time}`,
    lastHeard: (time) => `Zuletzt gehört ${time}`,
    neverHeard: 'Seit dem Start dieses Hosts nicht gehört',
    sentence: (n, blocking, unknown) =>
      `${many(n, 'Host', 'Hosts')}, ${blocking === n ? 'alle schützen' : blocking === 0 ? 'keiner schützt' : `${count.format(blocking)} ${blocking === 1 ? 'schützt' : 'schützen'}`}${unknown === 0 ? '' : `, ${count.format(unknown)} unbekannt`}`,
  },

  protection: {
    title: 'Geschützte Telefonanlagen',
    system: 'Telefonanlage',
    host: 'Host',
    result: 'Letzter Test',
    passed: 'zuletzt bestanden',
    never: 'nie bestanden',
    outcomes: {
      passed: 'geschützt',
      unprotected: 'nicht geschützt',
      unanswered: 'keine Antwort',
      'silent-afterwards': 'keine Antwort nach dem Test',
    },
  },

  blocks: {
    title: 'Aktive Sperren',
    port: (port) => `Port ${port}`,
    atSystem: (system, isAroundPhones) =>
      `nur bei ${system}${isAroundPhones ? ', außer ihren funktionierenden Telefonen' : ''}`,
    search: 'Suche',
    type: 'Art',
    allTypes: 'Alle Arten',
    perPage: 'Zeilen',
    clear: 'Filter löschen',
    reset: 'Zurücksetzen',
    address: 'Adresse',
    why: 'Grund',
    userAgent: 'User-Agent',
    unblocksIn: 'Frei in',
    hosts: 'Wirkt auf',
    actions: 'Aktionen',
    unblock: 'Freigeben',
    selection: 'Auswahl',
    select: (name) => `${name} auswählen`,
    selectAll: 'Alle auf dieser Seite auswählen',
    selected: (n) => `${count.format(n)} ausgewählt`,
    clearSelection: 'Auswahl aufheben',
    unblockNamed: (address) => `${address} freigeben`,
    fresh: (n) => `${count.format(n)} neu, seit Sie hier sind`,
    show: 'Anzeigen',
    nothing: 'Nichts passt dazu.',
    failed: 'Die Liste konnte nicht geladen werden.',
    retry: 'Noch einmal versuchen',
    permanent: 'dauerhaft',
    permanentTitle: 'Gesperrt, bis die Adresse von der Sperrliste genommen wird',
    lifted: 'abgelaufen',
    unblocked: 'freigegeben',
    soon: 'endet gleich',
    onHosts: (n, total) => `${count.format(n)} von ${count.format(total)}`,
    onHostsTitle: (names) => (names === '' ? 'Auf keinem Host' : `Auf ${names}`),
    unblocking: (n, total) =>
      `wird freigegeben… ${count.format(n)}\u00a0von\u00a0${count.format(total)}\u00a0Hosts`,
    unblockingFirst: 'wird freigegeben…',
    byHand: 'von Hand',
    page: (page, total) => `Seite ${count.format(page)} von ${count.format(total)}`,
    previous: 'Zurück',
    next: 'Weiter',
    pages: 'Seiten der Liste',
    goneBefore: (address) => `${address} war nicht mehr gesperrt.`,
    unblockedToast: (address) => `${address} ist frei. Greift sie wieder an, wird sie wieder gesperrt.`,
    undo: (left) => `Rückgängig: wieder sperren für ${left}`,
    undone: (address, left) => `${address} ist wieder gesperrt, für ${left}.`,
    undoDenied: 'Rückgängig: wieder dauerhaft sperren',
    unblockedSeveral: (n) =>
      `${many(n, 'Adresse ist', 'Adressen sind')} frei. Wer wieder angreift, wird wieder gesperrt.`,
    undoSeveral: 'Rückgängig: wieder sperren',
    blockedAgain: (n) => `${many(n, 'Adresse ist', 'Adressen sind')} wieder gesperrt.`,
    entries: (n) => many(n, 'Eintrag', 'Einträge'),
    listed: {
      deny: (what) => `Auf der Sperrliste: ${what}. Jeder Host verwirft, was von dort kommt.`,
      allow: (what) => `Auf der Erlaubnisliste: ${what}. Kein Host sperrt, was von dort kommt.`,
    },
    delisted: {
      deny: (what) => `Nicht mehr auf der Sperrliste: ${what}.`,
      allow: (what) => `Nicht mehr auf der Erlaubnisliste: ${what}.`,
    },
    didNotWork: (what) => `Das ging nicht: ${what}`,
  },

  rules: {
    'bad-registrations': 'Authentifizierungsfehler',
    'blocked-user-agent': 'gesperrter User-Agent',
    'slow-guessing': 'langsames Raten',
    'very-slow-guessing': 'sehr langsames Raten',
    enumeration: 'Abfragen von Nebenstellen',
    sweep: 'Absuchen von Adressen',
    decoy: 'Köderadresse',
    'tool-fingerprint': 'Merkmale eines Angriffswerkzeugs',
    'prefix-walk': 'Durchprobieren von Vorwahlen',
    malformed: 'fehlerhafte Nachrichten',
    'request-rate': 'zu viele Anfragen',
    'not-sip': 'kein SIP',
    tftp: 'zu viele TFTP-Dateien',
    dns: 'zu viele DNS-Antworten',
    'account-under-attack': 'angegriffenes Konto',
    volume: 'unbeantwortete Registrierungen',
    'tls-sessions': 'kurze TLS-Sitzungen',
    'digest-leak': 'Digest-Leck',
    'uri-injection': 'Injection in einer URI',
    'toll-fraud': 'Gebührenbetrug',
    'distributed-guessing': 'verteiltes Raten',
    flood: 'Flut',
    reflection: 'zurückgeworfene Antworten',
    'account-fraud': 'Anrufe eines gestohlenen Kontos',
  },

  evidence: {
    unproven: 'unbewiesen',
    proven: 'bewiesen',
    corroborated: 'bestätigt',
  },

  evidenceTitle: {
    unproven: 'Der Absender könnte gefälscht sein',
    proven: 'Der Absender hat einen Wert wiederholt, der nur an seine Adresse ging',
    corroborated: 'Bewiesen und von einem zweiten Ziel, Host oder einer früheren Sperre bestätigt',
  },

  sanctions: {
    'soft-block': 'kurze Sperre',
    block: 'Sperre',
    permanent: 'dauerhaft gesperrt',
  },

  addressMenu: {
    open: (address) => `Was mit ${address} geschehen soll`,
    why: 'Warum gesperrt, oder warum nicht?',
    allow: 'Immer erlauben',
    deny: 'Dauerhaft sperren',
    attacks: 'Ihre Angriffe',
    copy: 'Adresse kopieren',
    copied: (address) => `${address} ist kopiert.`,
    allowed: (address) => `${address} steht auf der Erlaubnisliste: Kein Host sperrt sie.`,
    denied: (address) => `${address} steht auf der Sperrliste: Jeder Host verwirft ihre Pakete.`,
    delisted: (address) => `${address} steht nicht mehr auf der Liste.`,
    undo: 'Rückgängig',
  },

  ask: {
    no: 'Abbrechen',
    type: (name) => `Geben Sie zur Bestätigung ${name} ein`,
  },

  harm: {
    title: 'Das hat weitere Folgen',
    text: 'Noch ist nichts geändert. Der Host warnt:',
    declined: 'Es wurde nichts geändert.',
  },

  lockOut: {
    title: 'Das könnte Sie aussperren',
    serverTitle: 'Das trennt einen Ihrer Server',
    server: (name, address) =>
      `${address} ist der virtuelle Server ${name} dieses Clusters. Solange er gesperrt ist, fallen seine Telefone aus.`,
    yes: 'Trotzdem ausführen',
  },

  palette: {
    open: 'Suchen oder springen…',
    hint: 'Kunde, Server, Benutzer, Konto, Rufnummer, Adresse oder Seite',
    customer: (name) => `Kunde ${name}`,
    user: (email) => `Benutzer ${email}`,
    host: 'Host',
    incomplete: 'Ein Teil der Suche ist fehlgeschlagen; es können Treffer fehlen.',
    account: (system, address) => `Konto auf ${system}, von ${address}`,
    failing: (account) => `${account} kann sich nicht registrieren`,
    calls: (number) => `Anrufe von und an ${number}`,
    allSystems: 'Alle Telefonanlagen',
    phones: (n, system) => `${many(n, 'Telefon', 'Telefone')} von ${system}`,
    found: 'Gefunden',
    search: (text) => `„${text}“ im Angriffsprotokoll suchen`,
  },

  past: {
    label: 'Sie sehen die Vergangenheit',
    onlyNow: 'Diese Seite zeigt die Gegenwart, nicht den gewählten Zeitpunkt',
    reading: 'Der Host liest sein Log bis zu diesem Zeitpunkt',
    time: 'Zeitpunkt',
    entry: (index) => `nach Log-Eintrag ${count.format(index)}`,
    entryBack: 'Ein Eintrag zurück',
    entryOn: 'Ein Eintrag weiter',
    dayBack: '−1 Tag',
    hourBack: '−1 h',
    hourOn: '+1 h',
    dayOn: '+1 Tag',
    readOnly: 'In der Vergangenheit lässt sich nichts ändern',
    back: 'Zurück zur Gegenwart',
  },

  range: {
    label: 'Zeitraum',
    all: 'Gesamte Zeit',
    last: {
      '1h': 'Letzte Stunde',
      '24h': 'Letzte 24 Stunden',
      '7d': 'Letzte 7 Tage',
      '30d': 'Letzte 30 Tage',
      '90d': 'Letzte 90 Tage',
    },
    own: 'Von … bis …',
    from: 'Von',
    to: 'bis',
  },

  original: 'Einzelheiten auf Englisch',
  hostSays: 'Der Host meldet auf Englisch:',
  copy: 'Kopieren',
  copied: 'Kopiert',
  shownOnce: {
    warning: 'Das wird nur einmal angezeigt. Kopieren Sie es jetzt.',
    notCopied: 'Der Browser hat nicht kopiert. Markieren und kopieren Sie den Text.',
    done: 'Fertig',
  },

  userAgent: {
    known: 'Bekanntes Angriffswerkzeug',
    none: 'nicht angegeben',
  },

  notFound: {
    title: 'Diese Seite gibt es nicht',
    text: 'Die Adresse ist vielleicht falsch geschrieben, oder die Seite gehört zu einer neueren Version.',
    closed: 'Ihre Rolle erlaubt diese Seite nicht',
    needs: (privilege) => `Sie braucht das Recht ${privilege}. Fragen Sie einen Administrator.`,
    home: 'Zur Übersicht',
    start: 'Zur Startseite',
  },

  failure: {
    unreachable: 'Dieser Host antwortet nicht.',
    requestId: (id) => `Anfrage ${id}`,
    byCode: {
      no_leader:
        'Die Hosts können sich gerade auf keine Änderung einigen. Es wurde nichts geändert; versuchen Sie es in einigen Sekunden wieder.',
      outcome_unknown: 'Der Host kann nicht sagen, ob das wirksam wurde. Ein neuer Versuch ist ungefährlich.',
      busy: 'Dieser Host ist ausgelastet. Es wurde nichts geändert; versuchen Sie es wieder.',
    },
  },

  time: {
    justNow: 'gerade eben',
  },
};
