/** The inside of a server: terminal, output, files and snapshots, in German. */
import type { Words } from '../../en';

export const guest: Words['guest'] = {
  session: {
    idle: (name) => `Das Terminal öffnet sich, sobald ${name} läuft.`,
    connecting: (name) => `Verbindung zu ${name} wird aufgebaut…`,
    open: (name) => `Als root mit ${name} verbunden.`,
    refused: (name) =>
      `Keine Verbindung zu ${name}: Der Host antwortete nicht oder lehnte sie ab. Ein Proxy vor dem Host muss WebSockets durchlassen.`,
    cut: (name) => `Die Verbindung zu ${name} ist abgerissen.`,
  },
  exited: (code) => `Die Shell endete mit dem Exit-Code ${code}.`,
  failed: (reason) => `Das Terminal ist geschlossen: ${reason}`,
  reconnect: 'Neu verbinden',
  serial: (name) => `Mit der seriellen Konsole von ${name} verbunden.`,
  input: 'Eingabe des Terminals',
  screenReader: 'Modus für Screenreader',
  dropped: 'Der Server schrieb schneller, als der Browser zeichnen kann; ein Teil der Ausgabe fehlt.',
  keys: 'Strg+C kopiert eine Markierung, Strg+Umschalt+V fügt ein, Umschalt+Tab verlässt das Terminal.',
  shellEnds: 'Die Shell endet, wenn Sie die Seite dieses Servers verlassen.',
  staysSignedIn: 'Sie bleiben dort angemeldet, bis Sie sich abmelden.',
  screen: {
    idle: (name: string) => `Der Bildschirm erscheint, wenn ${name} läuft.`,
    open: (name: string) => `Mit dem Bildschirm von ${name} verbunden.`,
    type: 'Dort tippen',
    ctrlAltDel: 'Strg+Alt+Entf senden',
    keys: 'Klicken Sie auf den Bildschirm, um dort zu tippen. Umschalt+Tab verlässt ihn.',
  },
  password: {
    open: 'Neues Passwort für root',
    title: (name: string) => `Neues Passwort für root auf ${name}`,
    set: 'Passwort setzen',
    done: (name: string) => `root auf ${name} hat das neue Passwort.`,
  },
  needsAgent: 'Eine virtuelle Maschine braucht dafür das Paket qemu-guest-agent.',
  live: 'Live-Migration nutzen, sodass die Gespräche weiterlaufen',
  liveOrWaits: 'Geht das nicht, wartet sie bis zu 30 Minuten auf einen Moment ohne Gespräch.',
  notLiveCuts: 'Sie wartet nicht, und laufende Gespräche brechen ab.',
  nowhereToMove:
    'Kein anderer Host kann diesen Server jetzt aufnehmen. Nötig ist einer, der antwortet, nicht geräumt wird, den Server betreiben kann und einen Pool derselben Art hat.',
  liveHelp:
    'Platte und Arbeitsspeicher werden kopiert, während die VM läuft. Sie steht einen Augenblick still und macht auf dem anderen Host weiter.',
  machine: {
    ownDisk: 'Eine virtuelle Maschine von einer Platte',
    disk: 'Platte',
    diskHint: 'Ein Pfad auf dem Host: qcow2, raw, VMDK, VHDX oder OVA.',
    firmware: 'Firmware',
    cpuModel: 'Prozessormodell',
    cpuModelHint:
      'Eine Live-Migration zwischen Hosts mit verschiedenen Prozessoren braucht ein benanntes Modell.',
    hostModel: 'Das seines Hosts',
    needsCloudInit: 'Passwort, Schlüssel und Adresse brauchen cloud-init auf der Platte.',
    userData: 'Benutzerdaten',
    userDataHint: 'Für cloud-init, etwa #cloud-config.',
    emptyDisk: 'Größe der leeren Platte',
    emptyDiskHint: 'Etwa 20G. Das Installationsprogramm erscheint im Reiter Bildschirm des Servers.',
  },

  following: 'Neue Ausgaben erscheinen, sobald der Server sie schreibt.',
  outputEnded: 'Es kommen keine neuen Ausgaben an.',
  downloadOutput: 'Alles herunterladen',
  noOutput: 'Bisher keine Ausgabe.',
  noOutputHelp: 'Hier steht, was der Server auf seine Konsole schreibt, auch vor seinen letzten Neustarts.',

  files: 'Dateien',
  filesHelp:
    'Kopieren Sie Dateien aus dem Server oder hinein. Eine frühere Fassung einer Datei liefert die Schaltfläche neben einem Snapshot, einem Wiederherstellungspunkt oder einer Sicherung.',
  path: 'Pfad im Server',
  pathHint: 'Etwa /etc/asterisk/pjsip.conf.',
  notPath: (text) => `„${text}“ ist kein vollständiger Pfad wie /etc/hosts.`,
  downloadFrom: (name) => `Von ${name} herunterladen`,
  asOf: (time) => `Sie erhalten die Datei mit dem Stand von ${time}. Der Server ändert sich nicht.`,
  asArchive: 'Als tar-Archiv; für einen Ordner nötig',
  download: 'Herunterladen',
  downloading: 'Lädt herunter…',
  uploadFile: 'Datei hochladen',
  uploadTo: (name) => `Auf ${name} hochladen`,
  file: 'Datei',
  noFile: 'Wählen Sie zuerst eine Datei.',
  targetHint:
    'Mit / am Ende behält die Datei in diesem Ordner ihren Namen. Eine vorhandene Datei wird ersetzt.',
  upload: 'Hochladen',
  uploading: 'Lädt hoch…',
  uploaded: (path, name) => `${path} ist in ${name} gespeichert.`,

  snapshots: 'Snapshots',
  noSnapshots: 'Dieser Server hat keinen Snapshot.',
  noSnapshotsHelp:
    'Erstellen Sie vor einem Upgrade einen, dann können Sie den Server darauf zurücksetzen. Ein Snapshot bleibt im Pool des Servers und ist daher keine Sicherung.',
  take: 'Snapshot erstellen',
  snapshotOf: (name) => `Snapshot von ${name}`,
  label: 'Bezeichnung',
  rollBack: 'Zurücksetzen',
  rollBackTo: (label) => `Zurücksetzen auf ${label}`,

  restoreAbout: (time, host) =>
    `Startet auf ${host} einen neuen Server mit dem Stand von ${time}. Kein anderer Server ändert sich.`,
  restoreAddress:
    'Leer: seine alte Adresse, wenn sie frei ist, sonst die nächste freie. Hatte er mehrere, ist dies die erste; die übrigen folgen immer dieser Regel.',
  onlyOwnNetworks: 'Wählen können Sie nur in Ihren eigenen Netzen.',
  restoredAddress: 'Er erhält seine alte Adresse, wenn sie frei ist, sonst die nächste freie.',
  isolated: 'Ohne Netz, um seine Dateien anzusehen',
  restoreAs: 'Wiederherstellen als',
  asNew: 'Neuer Server',
  inPlace: (name) => `Stand von ${name} selbst`,
  replace: 'Seinen Stand ersetzen',
  replaceAbout: (name, time) =>
    `Alle Dateien von ${name} kehren zum Stand von ${time} zurück. Läuft der Server, stoppt er und startet neu; seine Gespräche enden also. Sein jetziger Stand wird zuvor als Snapshot „before-rollback-…“ aufbewahrt. Seine Adressen und Aufträge bleiben.`,
};
