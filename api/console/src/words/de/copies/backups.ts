import type { Words } from '../../en';
import { many } from '../counts';

export const backups: Words['backups'] = {
  datasets: 'Datasets',
  add: 'Dataset anlegen',
  datasetFirst: 'Legen Sie zuerst ein Dataset an',
  none: 'Es gibt noch kein Dataset.',
  noneHelp: 'Ein Dataset bestimmt, in welchem Pool oder restic-Repository Sicherungen liegen und wie lange.',
  poolHint: 'Am besten auf einem anderen Host als die Server.',
  poolMissing: 'Wählen Sie den Pool, der die Sicherungen bekommt.',
  retention: 'Behält',
  retentionHelp: 'So viele Sicherungen jedes Servers bleiben:',
  keepRecent: 'Alle Sicherungen von zwei Tagen behalten',
  keepsRecent: 'Alle von 2 Tagen',
  periods: { last: 'Neueste', daily: 'Tägliche', weekly: 'Wöchentliche', monthly: 'Monatliche' },
  keeps: {
    last: (n) => `${n} neueste`,
    daily: (n) => `${n} tägliche`,
    weekly: (n) => `${n} wöchentliche`,
    monthly: (n) => `${n} monatliche`,
  },
  checks: 'Restore-Tests',
  check: 'Restore-Test für jede neue Sicherung ausführen',
  removeRepository:
    'Das Repository und seine Sicherungen bleiben. Um es wieder zu öffnen, brauchen Sie sein Passwort.',
  keptIn: 'Ablage',
  notOpen: 'Noch nicht geöffnet',
  verifiedAt: (time) => (time === null ? 'Die Daten sind noch nicht geprüft' : `Zuletzt geprüft ${time}`),
  verify: 'Daten prüfen',
  keepsAll: 'Alle: ein anderer Rechner räumt auf',
  refusesRemoval: 'Alle: der Server löscht nichts',
  stateAt: (time) =>
    `Mit dem Zustand des Clusters: ${time === null ? 'noch nicht gesichert' : `zuletzt gesichert ${time}`}`,
  removeHelp: (n) =>
    n === 0 ? 'Es hat keine Sicherungen.' : `Das entfernt ${many(n, 'Sicherung', 'Sicherungen')} endgültig.`,
};
