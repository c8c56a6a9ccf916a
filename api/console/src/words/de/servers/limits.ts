/** The limits and the anti-spoofing filter of a server, in German. */
import type { Words } from '../../en';

export const limits: Words['limits'] = {
  limits: 'Grenzen',
  limitsOf: (name) => `Grenzen von ${name}`,
  changeLimits: 'Grenzen ändern',
  names: {
    disk_bytes: 'Plattenplatz',
    processes: 'Prozesse',
    swap_bytes: 'Swap',
    io_mbps: 'Platten-I/O',
    bandwidth_mbps: 'Bandbreite',
  },
  units: { io_mbps: 'MB/s', bandwidth_mbps: 'Mbps' },
  hints: {
    disk_bytes: 'Etwa 10G. Leer: was sein Pool übrig hat. Ein neuer Container eines Kunden bekommt 10G.',
    processes: 'Threads zählen mit. Leer: 4096.',
    swap_bytes: 'Etwa 512M oder 0. Leer: die Hälfte seines Arbeitsspeichers.',
    io_mbps: 'Je für Lesen und Schreiben. Leer: keine Grenze.',
    bandwidth_mbps: 'Je Karte und Richtung. Leer: keine Grenze.',
  },
  none: 'Keine Grenze',
  asItsImage: 'Wie sein Image',
  diskOfMachine:
    'Etwa 20G. Die Platte wächst beim nächsten Start und kann nicht schrumpfen. Leer: wie sein Image.',
  poolsRoom: 'Was der Pool übrig hat',
  onlyProvider:
    'Den Plattenplatz wählen Sie selbst. Die übrigen Grenzen können Sie senken; anheben kann sie nur der Anbieter.',
  onlyLower: (name, max) => `${name}: Mehr als ${max} kann nur der Anbieter erlauben.`,

  filter: 'Anti-Spoofing-Filter',
  filterOf: (name) => `Anti-Spoofing-Filter von ${name}`,
  changeFilter: 'Filter ändern',
  modes: { on: 'An', observe: 'Beobachtet nur', off: 'Aus' },
  modesHelp: {
    on: 'Der Server sendet nur mit seinen eigenen und den erlaubten Adressen. Andere Pakete werden verworfen.',
    observe: 'Pakete mit fremder Adresse werden aufgelistet, kommen aber durch.',
    off: 'Der Server kann mit jeder Adresse senden, auch mit der eines Nachbarn.',
  },
  staysOn: 'Ist der Filter an, kann nur der Anbieter das ändern.',
  willDrop: 'Der Filter hat Pakete gesehen, die er dann verwirft. Erlauben Sie zuerst die gewollten.',
  allowed: 'Erlaubte Adressen',
  allowedHint:
    'Weitere Adressen, Bereiche oder MAC-Adressen, mit denen er senden darf, etwa eine Floating-IP. Eine pro Zeile.',
  allowedOwnHint:
    'Eine pro Zeile. Sie können jede entfernen und Adressen oder Bereiche Ihrer eigenen Netze hinzufügen.',

  met: 'In der letzten Stunde gefiltert',
  nothingMet: 'Es ist kein Paket gemeldet.',
  packets: 'Pakete',
  outcome: 'Ergebnis',
  dropped: 'Verworfen',
  wouldDrop: 'Würden verworfen',
  kinds: {
    mac: (mac) => `Frames von der MAC-Adresse ${mac}`,
    address: (address) => `Pakete von der Adresse ${address}`,
    dhcp_answer: () => 'Antworten eines DHCP-Servers',
    router_advertisement: () => 'Router Advertisements',
    other_protocol: () => 'Frames mit VLAN-Tag oder einem anderen Protokoll als IP',
    peer_port: (port) => `Pakete an den internen Port ${port} der Hosts`,
    console_port: (port) => `Pakete an die Konsole auf Port ${port}`,
    closed_network: (address) => `Pakete an ${address} in einem geschlossenen Netz`,
    host: (target) => `Pakete an einen Host, an ${target}`,
    private_network: (target) => `Pakete an ${target} in einem privaten Netz`,
  },
  never: 'Nie erlaubt',
  askProvider: 'Nur der Anbieter kann sie erlauben',
  remedies: {
    allow: {
      button: 'Erlauben',
      effect: (address) =>
        `Der Server kann dann als ${address} senden und die Pakete dafür empfangen. Erlauben Sie das nur, wenn kein anderes Gerät auf diese Adresse angewiesen ist.`,
    },
    filter_off: {
      button: 'Filter ausschalten',
      effect: (name) =>
        `${name} kann dann mit jeder Adresse senden und die Pakete seiner Nachbarn empfangen.`,
    },
    reach: {
      button: 'Öffnen',
      effect: (target) =>
        `Alle Server im Netz dieses Servers erreichen dann ${target}. Hinter NAT kommen sie mit der Adresse ihres Hosts; Regeln, die den Hosts vertrauen, vertrauen also auch ihnen.`,
    },
    reach_console: {
      button: 'Zugriff erlauben',
      effect: (network) =>
        `Alle Server des Netzes ${network} erreichen dann die Konsole und die API der Hosts.`,
    },
    open: {
      button: 'Netz öffnen',
      effect: (network, customer) => `Alle Server von ${customer} erreichen dann das Netz ${network}.`,
    },
  },
};
