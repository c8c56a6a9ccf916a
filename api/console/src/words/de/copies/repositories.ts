/** The form of a dataset with a restic repository, in German. */
import type { Words } from '../../en';
import { many } from '../counts';

export const repositories: Words['repositories'] = {
  keptIn: 'Ablage der Sicherungen',
  kinds: {
    pool: 'Ein Pool dieses Clusters',
    folder: 'Ein restic-Repository: Ordner',
    s3: 'Ein restic-Repository: S3',
    sftp: 'Ein restic-Repository: SFTP',
    rest: 'Ein restic-Repository: REST-Server',
  },
  about:
    'Ein Repository ist verschlüsselt und überlebt den Cluster. restic allein kann daraus wiederherstellen.',
  location: 'Repository',
  locationHint:
    'Ein vorhandenes Repository wird mit seinen Sicherungen geöffnet; sonst wird ein neues angelegt.',
  notLocation: (text, example) => `„${text}“ ist keine Adresse wie ${example}.`,
  variables: {
    AWS_ACCESS_KEY_ID: 'Zugriffsschlüssel',
    AWS_SECRET_ACCESS_KEY: 'Geheimer Schlüssel',
    AWS_DEFAULT_REGION: 'Region',
    RESTIC_REST_USERNAME: 'Benutzer des Servers',
    RESTIC_REST_PASSWORD: 'Passwort dieses Benutzers',
    SFTP_PRIVATE_KEY: 'Privater SSH-Schlüssel',
    SFTP_HOST_KEY: 'Öffentlicher Schlüssel des Servers',
    CA_CERTIFICATE: 'Zertifikat einer eigenen CA',
  },
  hints: {
    SFTP_PRIVATE_KEY: 'Die ganze Datei, ohne Passphrase.',
    SFTP_HOST_KEY: 'Eine Zeile, die ssh-keyscan ausgibt. Kein anderer Schlüssel wird angenommen.',
    CA_CERTIFICATE: 'Im PEM-Format. Darf leer bleiben.',
  },
  optional: 'Darf leer bleiben.',
  needed: (what) => `${what}: Dieses Repository braucht diese Angabe.`,
  newKeys: 'Schlüssel ersetzen',
  password: 'Passwort des Repositorys',
  passwordHint: 'Leer bei einem neuen Repository: Der Cluster erzeugt eines und zeigt es einmal.',
  passwordKept: 'Leer: Es bleibt. Das Passwort des Repositorys selbst ändert sich hierdurch nicht.',
  poolHint:
    'Wiederherstellungen und Restore-Tests nutzen diesen Pool, und sein Host entfernt abgelaufene Sicherungen.',
  poolMissing: 'Wählen Sie den Pool für Wiederherstellungen und Restore-Tests.',
  withState: 'Auch Benutzer, Einstellungen, Listen und Aufträge sichern',
  stateLacks: 'Darin fehlen Hosts, Images, Kopplungen mit Standorten, Verbrauch, Angriffe und das Audit-Log.',
  neverDelete: 'Dort nie löschen; ein anderer Rechner räumt auf',
  opening: 'Öffnet das Repository…',
  opened: (name, n) => `Das Repository von ${name} ist geöffnet, mit ${many(n, 'Sicherung', 'Sicherungen')}.`,
  passwordOf: (name) => `Passwort des Repositorys von ${name}`,
  keepElsewhere: 'Bewahren Sie dieses Passwort außerhalb des Clusters auf, etwa in einem Passwort-Manager.',
  keepElsewhereHelp:
    'Geht der Cluster verloren, lassen sich seine Sicherungen ohne das Passwort nicht lesen.',
};
