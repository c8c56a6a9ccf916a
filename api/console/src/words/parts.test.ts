import { expect, test } from 'vitest';
import { FILES } from './index';

test('every language has the same files', () => {
  const filesOf = (language: string) =>
    Object.keys(FILES)
      .filter((path) => path.startsWith(`./${language}/`))
      .map((path) => path.slice(5))
      .sort();
  expect(filesOf('en').length).toBeGreaterThan(5);
  expect(filesOf('de')).toEqual(filesOf('en'));
});

test('no two files of a language have the same name', () => {
  const names = Object.keys(FILES)
    .filter((path) => path.startsWith('./en/'))
    .map((path) => path.split('/').at(-1));
  expect(names).toEqual([...new Set(names)]);
});

/** Members of the texts that a page reads, and the file that must come with it. */
const PARTS = {
  attackLog: 'attack-log',
  endpoints: 'endpoints',
  events: 'events',
  feeds: 'feeds',
  firewall: 'firewall',
  health: 'health',
  hosts: 'hosts',
  ip: 'ip',
  lists: 'lists',
  notifications: 'notifications',
  overview: 'overview',
  knownSources: 'known-sources',
  setup: 'setup',
  access: 'access',
  audit: 'audit',
  ownProtection: 'own-protection',
  customers: 'customers',
  profile: 'profile',
  roles: 'roles',
  signIn: 'sign-in',
  tokens: 'tokens',
  users: 'users',
  alerts: 'alerts',
  backups: 'backups',
  calls: 'calls',
  compute: 'compute',
  failover: 'failover',
  guest: 'guest',
  jobs: 'jobs',
  limits: 'limits',
  service: 'service',
  sites: 'sites',
  storage: 'storage',
  servers: 'servers',
};

test('each page loads the texts that it reads', () => {
  const sources = import.meta.glob<string>(['../pages/*/**/*.{svelte,ts}', '../routes.ts'], {
    query: '?raw',
    import: 'default',
    eager: true,
  });
  const routes =
    sources['../routes.ts']?.match(/withWords\(\s*\[[^\]]*\],\s*\(\) =>\s*import\('[^']*'/g) ?? [];
  expect(routes.length).toBe(sources['../routes.ts']?.match(/withWords\(/g)?.length);
  const missing = Object.entries(sources).flatMap(([path, source]) => {
    const folder = /pages\/(.+)\//.exec(path)?.[1];
    // The forms of a folder also have the texts that are fetched with them.
    const isForm = sources[`../pages/${folder}/Forms.svelte`]?.includes(`'./${path.split('/').at(-1)}'`);
    const opener = (isForm && sources[`../pages/${folder}/OpenForm.svelte`]) || '';
    const pageOfFolder = new RegExp(`'\\./pages/${folder}/[^/]+'`);
    const loads = routes.filter((route) => pageOfFolder.test(route)).join(' ') + opener;
    const read = Object.entries(PARTS).filter(([member]) => new RegExp(`words\\.${member}\\b`).test(source));
    return folder === undefined || loads === ''
      ? []
      : read
          .filter(([, part]) => !loads.includes(`'${part}'`))
          .map(([member]) => `${path} reads words.${member}`);
  });
  expect(missing).toEqual([]);
});
