/** The kinds of restic repositories, and the keys that each takes. Pure. */

import { words } from '../../../words';
import { refuse } from '../../compute/fields';

export type Variable = keyof typeof words.repositories.variables;
export type Keys = Partial<Record<Variable, string>>;
export type Kind = keyof typeof KINDS;

interface Described {
  /** The beginning of such a repository's address. */
  prefix: string;
  example: string;
  needed: Variable[];
  optional: Variable[];
}

export const KINDS: Record<'folder' | 's3' | 'sftp' | 'rest', Described> = {
  folder: { prefix: '/', example: '/mnt/backups/palisade', needed: [], optional: [] },
  s3: {
    prefix: 's3:',
    example: 's3:https://s3.example.com/bucket',
    needed: ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'],
    optional: ['AWS_DEFAULT_REGION', 'CA_CERTIFICATE'],
  },
  sftp: {
    prefix: 'sftp:',
    example: 'sftp:user@backup.example.com:/srv/palisade',
    needed: ['SFTP_PRIVATE_KEY', 'SFTP_HOST_KEY'],
    optional: [],
  },
  rest: {
    prefix: 'rest:',
    example: 'rest:https://backup.example.com/palisade',
    needed: [],
    optional: ['RESTIC_REST_USERNAME', 'RESTIC_REST_PASSWORD', 'CA_CERTIFICATE'],
  },
};

export const kindOf = (location: string): Kind =>
  (Object.keys(KINDS) as Kind[]).find((kind) => location.startsWith(KINDS[kind].prefix)) ?? 'folder';

/**
 * The address as restic takes it. The user has chosen the kind already, and may leave its prefix
 * out.
 */
export function locationOf(kind: Kind, typed: string): string {
  const { prefix, example } = KINDS[kind];
  const text = typed.trim();
  if (text.startsWith(prefix)) return text;
  // What stands before an `@` may be a password.
  if (kind === 'folder' || text === '' || kindOf(text) !== 'folder')
    refuse('restic', words.repositories.notLocation(text.replace(/^.*@/, '…@'), example));
  return prefix + text;
}

/** Sends only the keys of this kind, not those that were typed for another. */
export function variablesOf(kind: Kind, keys: Keys): Record<string, string> {
  const { needed, optional } = KINDS[kind];
  const lacking = needed.find((name) => !keys[name]?.trim());
  if (lacking !== undefined)
    refuse(lacking, words.repositories.needed(words.repositories.variables[lacking]));
  return Object.fromEntries(
    [...needed, ...optional]
      .map((name) => [name, keys[name]?.trim() ?? ''])
      .filter(([, value]) => value !== ''),
  );
}
