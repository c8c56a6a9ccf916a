import type { Words } from '../../en';

export const archives: Words['archives'] = {
  exportsNow: (name) =>
    `Speichert ${name} mit Daten und Einstellungen als eine .tar.zst-Datei. Der Server läuft weiter.`,
  exportsPoint: (name, time) =>
    `Speichert den Stand von ${name} vom ${time} mit seinen Einstellungen als eine .tar.zst-Datei.`,
  exportHelp: 'Jeder Palisade-Cluster kann die Datei importieren, und tar entpackt sie.',
  notEncrypted: 'Die Datei ist nicht verschlüsselt und enthält alle Passwörter und Schlüssel des Servers.',
  download: 'Herunterladen',
  downloads: (name) =>
    `Der Browser lädt ${name} herunter. Seine Liste der Downloads zeigt, wann die Datei vollständig ist.`,

  importServer: 'Server importieren',
  import: 'Importieren',
  file: 'Datei',
  fileHint:
    'Ein Export von Palisade oder ein Root-Dateisystem als tar-Archiv oder von vzdump. Ein Server aus einem Root-Dateisystem braucht einen Namen und bleibt gestoppt.',
  noFile: 'Wählen Sie einen Export oder ein Archiv.',
  update: 'Zweiter Durchgang eines Umzugs',
  updateHint: 'Geben Sie den gestoppten Server an, dessen Dateien dieses neuere Archiv ersetzt.',
  arrived: (name) => `Die Dateien von ${name} sind angekommen`,
  staysStopped:
    'Ein Restore-Test startet ihn jetzt ohne Netzwerk. Starten Sie den Server, sobald das alte System aus ist.',
  changed: 'Für einen Container geändert; die Originale liegen dort in /var/lib/palisade/set-aside:',
  close: 'Schließen',
  nameHint: 'Leer: der Name in der Datei.',
  ownNetwork: 'Wie in der Datei',
  noNetwork: 'Keines, um seine Dateien anzusehen',
  addressHint: 'Leer: seine alte Adresse, wenn sie frei ist, sonst die nächste freie.',
  place: 'Host und Pool',
  anyPlace: 'Automatisch',
  start: 'Gleich starten',
  uploading: 'Lädt hoch…',
  keepOpen: (size) => `${size} werden hochgeladen. Das Schließen dieses Dialogs bricht den Import ab.`,
};
