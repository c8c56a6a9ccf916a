/** The form of a dataset with a restic repository, in English. */
import { many } from '../counts';

export const repositories = {
  keptIn: 'Keep the backups in',
  kinds: {
    pool: 'A pool of this cluster',
    folder: 'A restic repository: folder',
    s3: 'A restic repository: S3',
    sftp: 'A restic repository: SFTP',
    rest: 'A restic repository: REST server',
  },
  about: 'A repository is encrypted and outlives the cluster. restic alone can restore from it.',
  location: 'Repository',
  locationHint: 'An existing repository is opened with its backups; otherwise a new one is made.',
  notLocation: (text: string, example: string) => `“${text}” is not an address such as ${example}.`,
  variables: {
    AWS_ACCESS_KEY_ID: 'Access key',
    AWS_SECRET_ACCESS_KEY: 'Secret key',
    AWS_DEFAULT_REGION: 'Region',
    RESTIC_REST_USERNAME: 'User of the server',
    RESTIC_REST_PASSWORD: 'Password of that user',
    SFTP_PRIVATE_KEY: 'Private SSH key',
    SFTP_HOST_KEY: 'Public key of the server',
    CA_CERTIFICATE: 'Certificate of a private CA',
  },
  hints: {
    SFTP_PRIVATE_KEY: 'The whole file, without a passphrase.',
    SFTP_HOST_KEY: 'A line that ssh-keyscan prints. No other key is accepted.',
    CA_CERTIFICATE: 'In PEM form. May be empty.',
  } as Record<string, string | undefined>,
  optional: 'May be empty.',
  needed: (what: string) => `${what}: this repository needs it.`,
  newKeys: 'Replace the keys',
  password: 'Password of the repository',
  passwordHint: 'Empty for a new repository: the cluster makes one, and shows it once.',
  passwordKept: 'Empty: it stays. This does not change the repository’s own password.',
  poolHint: 'Restores and restore tests use this pool, and its host removes expired backups.',
  poolMissing: 'Choose the pool for restores and restore tests.',
  withState: 'Also back up users, settings, lists and jobs',
  stateLacks: 'That leaves out hosts, images, pairings with sites, usage, attacks and the audit log.',
  neverDelete: 'Never delete there; it is pruned from outside the cluster',
  opening: 'Opening the repository…',
  opened: (name: string, n: number) =>
    `The repository of ${name} is open, with ${many(n, 'backup', 'backups')}.`,
  passwordOf: (name: string) => `Password of the repository of ${name}`,
  keepElsewhere: 'Keep this password outside the cluster, such as in a password manager.',
  keepElsewhereHelp: 'If the cluster is lost, its backups cannot be read without it.',
};
