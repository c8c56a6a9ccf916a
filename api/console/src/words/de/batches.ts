/** One action for many servers, in German. */
import type { Words } from '../en';
import { count } from './counts';

const title = (verb: string) => (n: number) => `${count.format(n)} Server ${verb}`;

export const batches: Words['batches'] = {
  selectAll: (n) => `Alle ${count.format(n)} Treffer auswählen`,
  fitsNone: 'Das passt zu keinem der ausgewählten Server',
  buttons: {
    start: 'Starten',
    stop: 'Stoppen',
    restart: 'Neu starten',
    move: 'Umziehen',
    replicate: 'Jetzt kopieren',
    backup: 'Jetzt sichern',
    takeOver: 'Übernehmen',
  },
  titles: {
    start: title('starten'),
    stop: title('stoppen'),
    restart: title('neu starten'),
    move: title('umziehen'),
    replicate: title('kopieren'),
    backup: title('sichern'),
  },
  effects: {
    start: 'Der Cluster startet sie nach und nach.',
    stop: 'Ihre Gespräche enden, und ihre Telefone können sich bis zum nächsten Start nicht registrieren.',
    restart: 'Die Server starten nach und nach neu, und ihre Gespräche enden.',
    move: 'Die Server ziehen nach und nach um. Jeder stoppt kurz und behält seine Daten und Adressen.',
    replicate: 'Jeder wird nach seinen Einstellungen oder Aufträgen kopiert. Gespräche laufen weiter.',
    backup: 'Jeder wird nach seinen Einstellungen oder Aufträgen gesichert. Gespräche laufen weiter.',
  },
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
