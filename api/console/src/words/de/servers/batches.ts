import type { Words } from '../../en';
import { count } from '../counts';

const title = (verb: string) => (n: number) => `${count.format(n)} Server ${verb}`;

export const batches: Words['batches'] = {
  selectAll: (n) => `Alle ${count.format(n)} Treffer auswählen`,
  fitsNone: 'Das passt zu keinem der ausgewählten Server',
  buttons: {
    start: 'Starten',
    stop: 'Stoppen',
    restart: 'Neu starten',
    move: 'Umziehen',
    replicate: 'Jetzt replizieren',
    backup: 'Jetzt sichern',
    update: 'Aktualisieren',
    takeOver: 'Übernehmen',
  },
  titles: {
    start: title('starten'),
    stop: title('stoppen'),
    restart: title('neu starten'),
    move: title('umziehen'),
    replicate: title('replizieren'),
    backup: title('sichern'),
    update: title('aktualisieren'),
  },
  effects: {
    start: 'Der Cluster startet sie nach und nach.',
    stop: 'Ihre Gespräche enden, und ihre Telefone können sich bis zum nächsten Start nicht registrieren.',
    restart: 'Die Server starten nach und nach neu, und ihre Gespräche enden.',
    move: 'Die Server ziehen nach und nach um. Jeder stoppt kurz und behält seine Daten und Adressen.',
    replicate: 'Jeder wird nach seinen Einstellungen oder Aufträgen repliziert. Gespräche laufen weiter.',
    backup: 'Jeder wird nach seinen Einstellungen oder Aufträgen gesichert. Gespräche laufen weiter.',
    update:
      'Jeder Server wartet auf einen Moment ohne Gespräch, erhält einen Snapshot und führt den Befehl aus. Schlägt der nach einer Änderung fehl oder arbeitet der Server danach nicht mehr, wird er zurückgesetzt, und die übrigen bleiben unverändert. Der erste Server wird allein aktualisiert.',
  },
  packages: 'Pakete mit apt aktualisieren',
  packagesHint:
    'Geänderte Konfigurationsdateien bleiben erhalten. Ohne diese Auswahl läuft Ihr eigener Befehl.',
  command: 'Befehl',
  commandHint: 'Eine Zeile für die Shell, die als root und ohne Eingabe läuft, etwa fwconsole ma upgradeall.',
  atOnce: 'Server zugleich',
  atOnceHint: 'Nach dem ersten: 1 bis 16.',
  notUpdated: 'Nicht aktualisiert.',
  changedNothing: 'Der Befehl ist fehlgeschlagen, ohne etwas zu ändern.',
  steps: {
    waiting: 'Wartet auf einen Moment ohne Gespräch',
    snapshot: 'Legt den Snapshot an',
    command: 'Führt den Befehl aus',
    service: 'Wartet auf Health-Check, Trunks und Telefone',
    failed: 'Fehlgeschlagen. Das Zurücksetzen wartet auf einen Moment ohne Gespräch',
    rollback: 'Setzt zurück',
  },
  output: 'Ausgabe',
  stopped: 'Die Aktion wurde angehalten. Fehlgeschlagene Server stehen oben; wartende bleiben unverändert.',
  andMore: (n) => `und ${count.format(n)} weitere`,
  anyHost: 'Der Cluster wählt für jeden einen',
  tally: (done, total, failed) =>
    `${count.format(done)} von ${count.format(total)} erledigt${failed > 0 ? `, ${count.format(failed)} fehlgeschlagen` : ''}.`,
  endings: {
    running: 'Die Arbeit geht weiter, wenn Sie dieses Fenster schließen.',
    completed: 'Die Arbeit ist beendet.',
    failed: 'Die Arbeit ist beendet. Fehlgeschlagene Server stehen oben.',
    cancelled: 'Abgebrochen. Server, die noch warteten, bleiben unverändert.',
  },
  waiting: 'Wartet',
  showProgress: 'Fortschritt zeigen',
  cancel: 'Rest abbrechen',
  close: 'Schließen',
};
