import type { Words } from '../../en';
import { count, many } from '../counts';

export const firewall: Words['firewall'] = {
  title: 'Firewall-Einstellungen',
  everywhere: 'Auf allen Hosts gleich',
  failed: 'Die Einstellungen konnten nicht geladen werden.',
  none: 'keine',
  never: 'nie',
  add: 'Hinzufügen',
  remove: (name) => `${name} entfernen`,

  parts: { blocking: 'Sperren', rules: 'Regeln', countries: 'Länder', preview: 'Vorschau' },

  fields: {
    mode: 'Betriebsart',
    preset: 'Vorlage',
    sipPorts: 'SIP-Ports',
    badRegistrations: 'Authentifizierungsfehler pro Minute',
    blockTime: 'Sperrzeit',
    threshold: 'Sperren vor einer dauerhaften',
    scope: 'Was eine Sperre schließt',
    userAgents: 'Gesperrte User-Agents',
    quorum: 'Feeds, die übereinstimmen müssen',
    webhook: 'Webhook',
    countries: 'Länder',
  },

  about: {
    mode: 'Angriffe werden in beiden Betriebsarten erkannt und angezeigt.',
    preset:
      'Stellt Grenzen, Sperrzeiten, User-Agents und Regeln zusammen ein. Bis Sie speichern, ändert sich nichts.',
    sipPorts: 'Wo Ihre Telefonanlagen SIP erwarten, über UDP und TCP.',
    badRegistrations:
      'So viele Authentifizierungsfehler einer Adresse innerhalb einer Minute gelten als Angriff.',
    blockTime: 'Wie lange ein Angreifer gesperrt wird: beim ersten Mal, beim zweiten und so weiter.',
    threshold: 'Wer innerhalb von 30 Tagen öfter gesperrt wird, kommt auf die Sperrliste. 0: nie.',
    scope: 'Für Adressen, deren Angriff bewiesen ist. Andere verlieren nur für einige Minuten die SIP-Ports.',
    userAgents:
      'Namen, die Angriffswerkzeuge senden. Verglichen werden ganze Wörter am Anfang des Namens, mit Groß- und Kleinschreibung.',
    quorum:
      'Auf wie vielen der abonnierten Feeds eine Adresse stehen muss, bevor ihre Pakete verworfen werden.',
    countries: 'Schließt die Signalisierungsports für ganze Länder, auf jedem Host.',
  },

  right: {
    sipPorts: 'Schreiben Sie Ports von 1 bis 65535 oder Bereiche, etwa 5060, 5080-5090. Höchstens 64.',
    badRegistrations: 'Wählen Sie eine Zahl von 1 bis 1000.',
    blockTime: 'Schreiben Sie bis zu 16 Zeiten von 1 min bis 365 d, etwa 1 h, 4 h, 1 d.',
    threshold: 'Wählen Sie eine Zahl von 0 bis 32.',
    quorum: 'Wählen Sie eine Zahl von 1 bis 16.',
    countries: 'Wählen Sie mindestens ein Land: Sonst käme niemand durch.',
  },

  modes: {
    block: { name: 'Sperren', about: 'Angreifer werden auf allen Hosts gesperrt.' },
    watch: { name: 'Nur beobachten', about: 'Alles wird entschieden und angezeigt, aber nichts verworfen.' },
  },

  presets: {
    standard: {
      name: 'Standard',
      about: 'Alle Regeln, und längere Sperren für Angreifer, die wiederkommen.',
    },
    'sipprot-compat': {
      name: 'Wie sipPROT',
      about: 'Dessen vier Regeln; Sperren von einer Stunde, die vierte dauerhaft.',
    },
  },
  ownPreset: 'Ihre Einstellungen entsprechen keiner von beiden.',

  scopes: {
    signalling: {
      name: 'Signalisierung',
      about:
        'Die Ports von SIP, DNS, TFTP und HTTP. Gespräche anderer hinter derselben Adresse gehen weiter.',
    },
    servers: { name: 'Server', about: 'Diese, und alle anderen Ports der virtuellen Server.' },
    everything: { name: 'Alles', about: 'Alle Ports.' },
  },

  steps: (steps) => {
    const last = steps.at(-1) ?? '';
    return steps.length === 1
      ? `Immer ${last}.`
      : `Zuerst ${steps.slice(0, -1).join(', dann ')}; danach jedes Mal ${last}.`;
  },
  permanentAfter: (n) =>
    n === 0 ? 'Keine Sperre wird von selbst dauerhaft.' : `Die ${count.format(n + 1)}. Sperre ist dauerhaft.`,

  agents: {
    hint: 'sipvicious',
    attacks: 'Seine Angriffe',
    invisible: 'Dieser Name enthält unsichtbare Zeichen. Schreiben Sie ihn ohne sie neu.',
    full: (n) => `Mehr als ${count.format(n)} Namen gehen nicht. Entfernen Sie zuerst einen.`,
  },

  rulesAbout:
    'Eine beobachtete Regel zeichnet Angriffe auf und sperrt niemanden. Sperrt eine Regel jemanden zu Unrecht, lassen Sie sie nur beobachten, oder setzen Sie die Adresse auf die Erlaubnisliste.',
  ruleAttacks: 'Angriffe, die diese Regel gefunden hat',
  ruleNamed: (rule) => `Regel „${rule}“`,
  ruleCount: (n) => many(n, 'Regel', 'Regeln'),
  ruleModes: { off: 'Aus', observe: 'Beobachtet', 'stop-new': 'Stoppt neue', enforce: 'Sperrt' },
  ruleGroups: {
    passwords: 'Erratene Passwörter',
    tools: 'Angriffswerkzeuge',
    scans: 'Absuchen',
    calls: 'Anrufe auf Ihre Kosten',
    load: 'Zu viel Verkehr',
    services: 'TFTP und DNS',
  },
  finds: {
    'bad-registrations':
      'Viele Authentifizierungsfehler innerhalb einer Minute. Wie viele, bestimmen Sie unter „Sperren“.',
    'slow-guessing': '30 Authentifizierungsfehler innerhalb einer Stunde.',
    'very-slow-guessing': '60 Authentifizierungsfehler innerhalb eines Tages.',
    'account-under-attack': 'Viele Adressen, die ein Konto versuchen.',
    'distributed-guessing': 'Viele Adressen, die an einer Telefonanlage je einige Male scheitern.',
    volume: 'Viele Registrierungen, die keine Antwort bekommen.',
    'digest-leak': 'Anrufer, die einer Telefonanlage den Hash ihres Passworts entlocken.',
    'blocked-user-agent': 'Ein Name aus der Liste gesperrter User-Agents.',
    'tool-fingerprint':
      'Nachrichten in einer Form, die nur Angriffswerkzeuge schreiben, wie auch immer sie sich nennen.',
    decoy: 'Pakete an Adressen oder Nebenstellen, die nur als Köder da sind.',
    'uri-injection': 'Datenbank- oder Shell-Befehle in einem Benutzernamen.',
    enumeration: 'Anfragen nach vielen Nebenstellen, um zu erfahren, welche es gibt.',
    sweep: 'Dieselben Anfragen an mehrere Ihrer Adressen.',
    malformed: 'Viele Nachrichten, die sich nicht lesen lassen.',
    'not-sip': 'Andere Protokolle auf Verbindungen zu einem SIP-Port.',
    'tls-sessions': 'Viele leere TLS-Sitzungen. So prüfen auch Load Balancer ihre Server.',
    'prefix-walk': 'Eine Nummer, mit mehreren Vorwahlen angerufen.',
    'toll-fraud': 'Anrufe unbekannter Quellen zu fernen Zielen.',
    'account-fraud':
      'Ungewöhnlich viele Anrufe einer Anlage ins Ausland oder zu Mehrwertnummern. Standardmäßig werden dann neue teure Ziele gestoppt; sperrt die Regel, alle ausländischen.',
    'request-rate': 'Mehr als fünf Anfragen pro Sekunde ohne Passwort.',
    flood: 'Mehr neue Adressen an einer Telefonanlage, als sie Anrufer haben kann.',
    reflection: 'DNS-Antworten, nach denen niemand gefragt hat.',
    tftp: 'Mehr als zehn Konfigurationsdateien pro Minute: Jemand sucht Passwörter von Telefonen.',
    dns: 'Mehr als 20 DNS-Anfragen pro Sekunde.',
  },

  policies: {
    off: { name: 'Alle kommen durch', about: 'Kein Land ist gesperrt.' },
    deny: { name: 'Einige sperren', about: 'Die Länder, die Sie wählen, sind gesperrt.' },
    allow: {
      name: 'Nur einige durchlassen',
      about: 'Alle Länder sind gesperrt, außer denen, die Sie wählen.',
    },
  },
  countriesAre: {
    deny: (names) => `${names} gesperrt`,
    allow: (names) => `nur ${names} erlaubt`,
  },
  noCountry: 'noch keine gewählt',
  picker: {
    deny: {
      name: 'Länder sperren',
      about: 'Geben Sie einen Namen ein und drücken Sie Enter, oder haken Sie Länder an.',
      chosen: 'Gesperrt',
    },
    allow: {
      name: 'Länder durchlassen',
      about:
        'Geben Sie einen Namen ein und drücken Sie Enter, oder haken Sie Länder an. Vergessen Sie Ihr eigenes nicht.',
      chosen: 'Erlaubt',
    },
    hint: 'Name oder zwei Buchstaben',
    busiest: 'Die meisten Angriffe kommen aus:',
    found: (n) => (n === 0 ? 'Kein Land heißt so.' : many(n, 'Land', 'Länder')),
    attacks: (n) => many(n, 'Angriff', 'Angriffe'),
  },
  carriers: {
    name: 'Provider und Kunden im Ausland',
    about:
      'Erlaubte Adressen kommen aus jedem Land durch. Ebenso Telefone und Provider der letzten 24 Stunden, und alle, die hier angemeldet sind.',
    note: 'kommt aus jedem Land durch',
    wrong: 'Schreiben Sie eine Adresse wie 203.0.113.9 oder ein Netz wie 203.0.113.0/24.',
    open: 'Erlaubnisliste öffnen',
    kept: '– was Sie hier geändert haben, bleibt stehen, bis Sie zurückkommen.',
  },
  database: {
    name: 'Länderdatenbank',
    about:
      'Kennt das Land jeder Adresse. Alle Hosts benutzen dieselbe. Von selbst wird nichts aktualisiert; DB-IP gibt jeden Monat eine neue heraus.',
    built: (day) => `Herausgegeben am ${day}`,
    by: (name) => `(gewählt von ${name})`,
    old: 'Sie ist alt: Manche Adressen gehören inzwischen zu einem anderen Land.',
    none: 'Dieser Host hat keine Länderdatenbank und kann deshalb keine Länder sperren. Holen Sie eine, oder laden Sie eine Datei hoch.',
    fetch: 'Neueste holen',
    fetching: 'Wird geholt…',
    upload: 'Datei hochladen…',
    uploading: 'Wird hochgeladen…',
    file: 'Länderdatenbank, eine .mmdb-Datei',
    replaced: 'Die neue Länderdatenbank ist in Gebrauch.',
    differs: 'Viele Adressen bekämen ein anderes Land',
    anyway: 'Trotzdem benutzen',
  },
  trial: {
    title: 'Das könnte Sie aussperren',
    text: (affected) =>
      `Damit wären abgeschnitten: ${affected}. Sie können es zwei Minuten lang ausprobieren: Behalten Sie die Länder nicht, gelten danach von selbst wieder die früheren.`,
    self: (address, country) => `Ihre eigene Adresse ${address} (${country})`,
    sessions: (n) => many(n, 'weiterer Angemeldeter', 'weitere Angemeldete'),
    phones: (n) =>
      many(n, 'Telefon oder Provider der letzten 24 Stunden', 'Telefone und Provider der letzten 24 Stunden'),
    yes: 'Zwei Minuten ausprobieren',
    label: 'Diese Länder gelten auf Probe.',
    left: (time) => `Die früheren gelten wieder in ${time}.`,
    over: 'Die früheren gelten gleich wieder.',
    keep: 'Behalten',
    byItself: 'Die Probe endet von selbst.',
    begun: 'Gespeichert. Die Länder gelten auf Probe: Behalten Sie sie innerhalb von zwei Minuten.',
    kept: 'Die Länder bleiben.',
  },

  unsaved: 'Nicht gespeicherte Änderungen',
  changes: (n) => (n === 1 ? 'Das würde sich ändern:' : `${count.format(n)} Dinge würden sich ändern:`),
  instead: (now, before) => `${now} statt ${before}`,
  with: (names) => `mit ${names}`,
  without: (names) => `ohne ${names}`,
  others: (n) => many(n, 'weiteres', 'weitere'),
  otherOrder: 'in anderer Reihenfolge',
  theirs: 'Jemand anderes hat inzwischen geändert:',
  onTop: 'Ihre Änderungen bleiben darüber bestehen. Sehen Sie sie noch einmal an und speichern Sie dann.',
  save: 'Speichern',
  saving: 'Wird gespeichert…',
  discard: 'Verwerfen',
  saved: 'Gespeichert. Es gilt auf allen Hosts.',
  undo: 'Rückgängig',
  undone: 'Die früheren Einstellungen gelten wieder.',
  undoTooLate: 'Nicht rückgängig gemacht: Die Einstellungen wurden inzwischen wieder geändert.',

  previewed: {
    back: 'Rückblick',
    busy: 'Wird berechnet…',
    unchanged:
      'Sie haben noch nichts geändert. Ändern Sie eine Einstellung und sehen Sie hier, wen sie gesperrt hätte.',
    lead: (range) => `${range} mit diesen Einstellungen:`,
    counts: {
      blocked: (n) => `${many(n, 'Adresse', 'Adressen')} mehr gesperrt`,
      spared: (n) => `${many(n, 'Adresse', 'Adressen')} nicht gesperrt`,
      harder: (n) => `${many(n, 'Adresse', 'Adressen')} länger gesperrt`,
      milder: (n) => `${many(n, 'Adresse', 'Adressen')} kürzer gesperrt`,
    },
    phones: (n) => `davon ${count.format(n)} als Telefon registriert`,
    noPhones: 'keine davon als Telefon registriert',
    nothing: 'Es wäre nichts anders gewesen.',
    judged: (n, since, until) => `${many(n, 'Beobachtung', 'Beobachtungen')} von ${since} bis ${until}.`,
    limits: 'Länder, Feeds und SIP-Ports sind nicht berücksichtigt.',
    erased: (n) => `${many(n, 'ältere Beobachtung ist', 'ältere Beobachtungen sind')} schon gelöscht.`,
    caption: 'Adressen, die beide Einstellungen verschieden behandeln, Telefone zuerst',
    change: 'Unterschied',
    was: 'Jetzt',
    would: 'Mit den Änderungen',
    notBlocked: 'nicht gesperrt',
    phone: 'als Telefon registriert',
    changes: {
      blocked: 'gesperrt',
      spared: 'nicht mehr gesperrt',
      harder: 'länger gesperrt',
      milder: 'kürzer gesperrt',
    },
    first: (n, total) => `Die ersten ${count.format(n)} von ${count.format(total)} Adressen.`,
  },
};
