import type { Words } from './en';
import { currentLanguage } from './language';

/** The files of each language: the texts of one page, or of one group of pages. */
export const FILES = import.meta.glob<Partial<Words>>([
  './*/**/*.ts',
  '!./*/{index,counts,titles,common}.ts',
]);
const COMMON = import.meta.glob<{ common: Partial<Words> }>('./*/common.ts');

/** A file of texts that comes with its page, named without the folder of its subject. */
export type Part =
  | 'errors'
  | 'attack-log'
  | 'endpoints'
  | 'events'
  | 'feeds'
  | 'firewall'
  | 'health'
  | 'hosts'
  | 'ip'
  | 'lists'
  | 'notifications'
  | 'overview'
  | 'outages'
  | 'known-sources'
  | 'sessions'
  | 'setup'
  | 'access'
  | 'audit'
  | 'customers'
  | 'own-protection'
  | 'profile'
  | 'roles'
  | 'sign-in'
  | 'tokens'
  | 'users'
  | 'adoption'
  | 'archives'
  | 'deleted'
  | 'readiness'
  | 'repositories'
  | 'routing'
  | 'safety'
  | 'server-forms'
  | 'sites'
  | 'tasks'
  | 'alerts'
  | 'backups'
  | 'batches'
  | 'calls'
  | 'certificates'
  | 'compute'
  | 'failover'
  | 'guest'
  | 'jobs'
  | 'limits'
  | 'service'
  | 'storage'
  | 'servers';

const language = currentLanguage();

/** The texts of the chosen language: those of a page from the moment that the page is loaded. */
export const words = {} as Words;

function loadPart(part: string): Promise<Partial<Words>> | undefined {
  const file = Object.entries(FILES).find(
    ([path]) => path.startsWith(`./${language}/`) && path.endsWith(`/${part}.ts`),
  );
  return file?.[1]();
}

export async function loadWords(parts: readonly (Part | 'dashboard')[]): Promise<void> {
  const loaded = await Promise.all(parts.map(loadPart));
  Object.assign(words, ...loaded);
}

const [frame] = await Promise.all([COMMON[`./${language}/common.ts`]?.(), loadWords(['dashboard'])]);
Object.assign(words, frame?.common);
