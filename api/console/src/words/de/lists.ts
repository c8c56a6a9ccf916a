/** Denylist and allowlist, in German. */
import type { Words } from '../en';
import { count, many } from './counts';

export const lists: Words['lists'] = {
  results: (n) => many(n, 'Eintrag', 'Einträge'),
  resultsFiltered: (n) => `${many(n, 'Eintrag', 'Einträge')} gefunden`,
  searchHint: 'Adresse, Netz oder Notiz',
  sort: 'Reihenfolge',
  sorts: {
    '-since': 'Neueste zuerst',
    since: 'Älteste zuerst',
    expires: 'Was zuerst endet',
    network: 'Nach Netz',
  },
  add: 'Hinzufügen',
  import: 'Datei importieren',
  export: 'Exportieren',
  exportTitle: 'Die ganze Liste als CSV-Datei, die sich wieder importieren lässt',

  network: 'Netz',
  addresses: 'Adressen',
  note: 'Notiz',
  by: 'Von',
  since: 'Seit',
  expires: 'Restzeit',
  never: 'unbefristet',
  afterBlocks: 'nach zu vielen Sperren',
  attacksFrom: (network) => `Angriffe aus ${network}`,
  overruled: {
    deny: {
      whole: 'Ohne Wirkung: Auf der Erlaubnisliste steht',
      part: 'Nicht für alle Adressen: Auf der Erlaubnisliste steht',
    },
    allow: {
      whole: 'Ohne Wirkung: Auf der Sperrliste steht',
      part: 'Nicht für alle Adressen: Auf der Sperrliste steht',
    },
  },
  edit: 'Ändern',
  editNamed: (network) => `${network} ändern`,
  remove: 'Entfernen',
  removeNamed: (network) => `${network} entfernen`,
  gone: 'entfernt',
  caption: { deny: 'Netze, die jeder Host verwirft', allow: 'Netze, die kein Host sperrt' },

  empty: {
    deny: 'Niemand ist von Hand gesperrt.',
    allow: 'Niemand ist von Hand erlaubt.',
  },
  emptyHelp: {
    deny: 'Jeder Host verwirft alle Pakete aus den Netzen dieser Liste, für immer oder bis zu einer Zeit, die Sie wählen.',
    allow:
      'Kein Host sperrt die Netze dieser Liste, was immer sie tun: Ihre Leitungen, Büros und Ihre Überwachung.',
  },
  order: 'Was über eine Adresse entscheidet, das Erste, das passt:',
  orders: [
    'Nie gesperrt: die Hosts des Clusters und besondere Adressen',
    'Erlaubnisliste und Sperrliste: Das kleinste Netz entscheidet, bei gleichen die Erlaubnisliste',
    'Die Regeln, die Angreifer sperren',
    'Feeds, dann Länder',
  ],

  form: {
    title: { deny: 'Netze sperren', allow: 'Netze immer erlauben' },
    networks: 'Adressen oder Netze, je Zeile eines',
    networksHint: 'Zum Beispiel 203.0.113.9 oder 198.51.100.0/24. Hinter # kann eine Notiz stehen.',
    until: 'Endet',
    note: 'Notiz',
    noteHint: 'Der Grund, für andere Administratoren. Darf leer sein.',
    submit: { deny: 'Sperren', allow: 'Immer erlauben' },
    nothing: 'Keine Zeile hat eine Adresse, die sich hinzufügen lässt',
    covers: (addresses) => `zusammen ${addresses}`,
  },
  edition: {
    title: (network) => `${network} ändern`,
    submit: 'Speichern',
    saved: (network) => `${network} ist geändert.`,
  },
  until: {
    never: 'Nie',
    after: { 3600: 'In 1 Stunde', 86_400: 'In 1 Tag', 604_800: 'In 7 Tagen', 2_592_000: 'In 30 Tagen' },
    own: 'Zu einer eigenen Zeit',
    time: 'Zeit',
  },
  addressCount: (text, n) => `${text} ${n === 1 ? 'Adresse' : 'Adressen'}`,

  file: {
    title: { deny: 'Netze zum Sperren importieren', allow: 'Netze zum Erlauben importieren' },
    choose: 'Datei',
    hint: 'Text, CSV, JSON oder die Ausgabe von fail2ban, ipset, nft, iptables, ufw, CrowdSec oder RouterOS. Von der Liste wird nichts entfernt.',
    set: 'Nur dieses Set',
    setHint: 'Wenn die Datei mehrere Sets, Jails oder Adresslisten hat. Leer: alle.',
    form: (form) => `Erkannte Form: ${form}`,
    doubtful: 'Auch private Netze und Hostadressen mit Präfix importieren',
    comparing: 'Die Datei wird mit der Liste verglichen…',
    submit: (n) => (n === 0 ? 'Nichts zu importieren' : `${many(n, 'Eintrag', 'Einträge')} importieren`),
    busy: 'Wird importiert…',
    done: (n) => `${many(n, 'Eintrag ist', 'Einträge sind')} importiert.`,
  },
  effect: {
    new: (n) => `${count.format(n)} neu`,
    changed: (n) => `${count.format(n)} geändert`,
    unchanged: (n) => `${count.format(n)} schon auf der Liste`,
    leftOut: (n) => `${count.format(n)} ausgelassen`,
    line: (n) => `Zeile ${count.format(n)}`,
    first: (n) => `Die ersten ${count.format(n)}:`,
    server: (name) =>
      `Die Adresse des virtuellen Servers ${name} ist darunter. Sie werden noch einmal gefragt.`,
    lockOut: 'Die Adresse, von der aus Sie verbunden sind, ist darunter. Sie werden noch einmal gefragt.',
  },

  blocks: {
    results: (n) => many(n, 'Adresse', 'Adressen'),
    resultsFiltered: (n) => `${many(n, 'Adresse', 'Adressen')} gefunden`,
    searchHint: 'Adresse, Netz oder User-Agent',
    add: 'Adresse sperren',
    hits: 'Treffer',
    strikes: 'Sperren',
    since: (zone) => `Seit (${zone})`,
    kind: 'Dauer',
    allKinds: 'Jede Dauer',
    kinds: { 'soft-block': 'Kurz', block: 'Auf Zeit', permanent: 'Dauerhaft' },
    country: 'Land',
    allCountries: 'Alle Länder',
    countryChoice: (name, n) => `${name} (${count.format(n)})`,
    networkRefused: 'Die Regeln haben dieses Netz gesperrt: freigeben lassen sich nur einzelne Adressen',
    none: 'Zurzeit ist keine Adresse gesperrt.',
    noneHelp:
      'Ein Angreifer erscheint hier eine Sekunde nach seiner Sperre und verschwindet, wenn sie abläuft.',
    strikesOf: (n, threshold) => `${count.format(n)} von ${count.format(threshold)}`,
    strikesTitle: (n, threshold) =>
      `Sperre Nummer ${count.format(n)} dieser Adresse; nach ${count.format(threshold)} wird sie dauerhaft gesperrt`,
    strikesNone: 'zählt nicht',
    notApplicable: 'trifft nicht zu',
    caption: 'Zurzeit gesperrte Adressen, die neuesten zuerst',
    blockedToast: (address) => `${address} ist gesperrt.`,
    undoBlock: 'Rückgängig: freigeben',
  },

  blockForm: {
    title: 'Adresse sperren',
    address: 'Adresse',
    addressHint: 'IPv4 oder IPv6, zum Beispiel 203.0.113.9',
    addressWrong: 'Das ist keine IP-Adresse.',
    duration: 'Für',
    note: 'Notiz',
    noteHint: 'Der Grund, für andere Administratoren. Darf leer sein.',
    submit: 'Sperren',
    busy: 'Wird gesperrt…',
    cancel: 'Abbrechen',
    lockOut: 'Trotzdem sperren',
    lockOutWarning: (address) =>
      `Von ${address} aus sind Sie verbunden. Die Sperre kann Sie von dieser Konsole aussperren.`,
    durations: [
      { seconds: 600, text: '10 Minuten' },
      { seconds: 3600, text: '1 Stunde' },
      { seconds: 14_400, text: '4 Stunden' },
      { seconds: 86_400, text: '24 Stunden' },
      { seconds: 604_800, text: '7 Tage' },
    ],
  },
};
