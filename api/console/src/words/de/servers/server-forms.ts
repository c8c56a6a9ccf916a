/** The forms that create and change a server, in German. */
import type { Words } from '../../en';

export const serverForms: Words['serverForms'] = {
  create: 'Anlegen',
  ownImage: 'Ein Image auf dem Host…',
  image: 'Pfad des Images',
  imageHint: 'Ein Ordner, ein Archiv oder ein OCI-Layout, etwa /srv/images/pbx:1.2.',
  passwordHint: 'Darf leer bleiben.',
  passwordNeeded:
    'Mindestens 8 Zeichen; darf mit einem SSH-Schlüssel leer bleiben. Das Passwort des Images gilt nie.',
  emulate: 'Emulation ohne Hardware-Virtualisierung erlauben (langsam)',
  anyHost: 'Automatisch',
  anyHostHint: 'Der Cluster verteilt seine Server so, dass die übrigen Hosts die eines jeden tragen können.',
  startNow: 'Gleich starten',
  images: 'Images',
  sshKeys: 'SSH-Schlüssel von root',
  sshKeysHint: 'Öffentliche Schlüssel, einer pro Zeile. Darf leer bleiben.',
  variables: 'Umgebungsvariablen',
  variablesHint: 'Ein NAME=Wert pro Zeile. Darf leer bleiben.',
  timeZoneHint: 'Etwa Europe/Berlin. Leer: Der Server behält seine eigene.',
  accountsOf: (name) => `SIP-Konten von ${name}`,
  accountsHelp:
    'Sobald der Server läuft, registrieren Sie ein Telefon mit einem dieser Konten. Unter der Echo-Nummer hören Sie sich selbst.',

  cpusHint: {
    lxc: 'So viele darf er höchstens nutzen, etwa 2 oder 0,5. Leer: keine Grenze.',
    qemu: 'Eine ganze Zahl bis 255. Leer: einer.',
  },
  notCpus: {
    lxc: (text) => `„${text}“ ist keine Zahl von 0,01 bis 1024 mit höchstens zwei Nachkommastellen.`,
    qemu: (text) => `„${text}“ passt nicht zu einer virtuellen Maschine. Nehmen Sie eine ganze Zahl bis 255.`,
  },

  stops: (name) => `${name} stoppt.`,
  stopHelp:
    'Seine Gespräche enden, und seine Telefone können sich bis zum nächsten Start nicht registrieren.',
  stopIdleHelp:
    'Er stoppt, sobald er kein Gespräch hat. Seine Telefone können sich dann bis zum nächsten Start nicht registrieren.',
  graceHint: 'Läuft der Server danach noch, wird er hart beendet. 0 bis 600.',
  newOwner:
    'Die Benutzer dieses Kunden erreichen dann den Server, seine Daten, seine Replikate und seine Sicherungen.',
  priorityHint: 'Bei einem Failover oder einer Räumung kommen Server mit höherer Zahl zuerst. 0 bis 1000.',
  priorityOfProvider: 'Erhöhen kann sie nur der Anbieter.',
  atNextStart: 'Eine Änderung gilt ab dem nächsten Start.',
  atOnce: 'Eine Änderung gilt sofort.',
  memoryAtOnce: 'Eine Änderung gilt sofort; weniger, als er gerade nutzt, erst ab dem nächsten Start.',
  moves: {
    copied:
      'Der Server wird im Betrieb kopiert, stoppt für die letzten Änderungen und macht auf dem anderen Host weiter. Nichts geht verloren, seine Adressen bleiben.',
    shared:
      'Sein Pool ist geteilt, daher wird nichts kopiert. Der Server stoppt und startet auf dem anderen Host, mit allen Daten und seinen Adressen.',
    sharedLive:
      'Ihr Pool ist geteilt, daher wird nur der Arbeitsspeicher übertragen. Die VM läuft weiter und hält am Ende kurz an.',
    pool: 'Der Server bleibt auf seinem Host. Seine Daten werden im Betrieb in den anderen Pool kopiert; für die letzten Änderungen stoppt er. Nichts geht verloren.',
  },

  basedOn: 'Einen Klon anlegen von:',
  cloneAddresses:
    'Dies ist die erste Adresse des Klons. Für jede weitere Adresse des Originals erhält er die nächste freie im selben Netz.',
  cloneElsewhere:
    'Dieses Netz liegt an einer anderen Bridge oder in einem anderen VLAN, daher erhält die erste Karte des Klons nur diese Adresse. Weitere Karten erhalten die nächsten freien Adressen ihrer Netze.',
  include: 'In die Georedundanz aufnehmen',
  notIncluded: 'Nein',
  noFurtherJob: 'Kein weiterer Auftrag',
  includedAnyway: (jobs) => `Wird ohnehin repliziert von ${jobs}.`,
  noJob: 'Es gibt noch keinen Replikationsauftrag.',

  addAddressTo: (name) => `Adresse zu ${name} hinzufügen`,
  newAddress: 'Neue IP-Adresse',
  onNic: (nic) => `Die Adresse kommt auf die Karte ${nic}.`,
  onNewNic: 'Der Server erhält für dieses Netz eine neue Karte.',
  nicsFull: (max) => `Dieses Netz braucht eine neue Karte, und ein Server hat höchstens ${max}.`,
  anyMac: 'Für die neue Karte. Leer: Es wird eine erzeugt.',
  unusableMac: (text) =>
    `„${text}“ ist keine MAC-Adresse für eine Karte. Nehmen Sie eine wie 02:00:5e:10:00:01, oder lassen Sie das Feld leer.`,
  addressAdded: (name) => `Die Adresse ist zu ${name} hinzugefügt.`,
  addressChanged: (name) => `Die Adresse von ${name} ist geändert.`,

  macOf: (name) => `MAC-Adresse von ${name}`,
  generate: 'Eine erzeugen',
  live: 'Sofort anwenden, nicht erst beim nächsten Start',
  licence:
    'Lizenzen von Telefonanlagen sind oft an die MAC-Adresse gebunden und gelten mit einer anderen vielleicht nicht mehr. Auch DHCP-Leases können sich ändern.',
  macLive: 'Die MAC-Adresse ist gespeichert und gilt sofort.',
  macSaved: 'Die MAC-Adresse ist gespeichert und gilt ab dem nächsten Start.',
  flaws: {
    form: (text) => `„${text}“ ist keine MAC-Adresse wie 02:00:5e:10:00:01.`,
    zero: (text) => `„${text}“ besteht nur aus Nullen. Erzeugen Sie stattdessen eine.`,
    multicast: (text) => `„${text}“ ist eine Multicast-Adresse. Das erste Paar muss gerade sein, etwa 02.`,
    router: (text) => `„${text}“ gehört einem virtuellen Router (VRRP). Erzeugen Sie stattdessen eine.`,
  },

  failBack: 'Zurückschalten',
};
