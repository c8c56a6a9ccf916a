// After `vite build`: fails if the console exceeds its size budget, then writes the .br and .gz
// files that hosts serve.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, extname, join, relative } from 'node:path';
import { brotliCompressSync, constants, gzipSync } from 'node:zlib';

/** The budget for all that a browser loads until the first page works. */
const FIRST_PAGE_BYTES = 80 * 1024;
/** The budget for what any other page adds to the first. */
const OTHER_PAGE_BYTES = 25 * 1024;
const OWN_BUDGETS = {
  // It loads the texts of all lists.
  'src/pages/protection/lists/Blocks.svelte': 26 * 1024,
  // The terminal brings xterm.js and the screen noVNC, which no other page loads.
  'src/pages/servers/guest/Terminal.svelte': 100 * 1024,
  'src/pages/servers/guest/Screen.svelte': 70 * 1024,
};
const FIRST_PAGE = 'src/pages/overview/Overview.svelte';
const LANGUAGES = ['en', 'de'];
/** Pages with other texts than those named after their folder. */
const TEXTS = {
  adoption: ['compute', 'adoption'],
  archives: ['compute', 'archives'],
  attacks: ['attack-log'],
  backups: ['compute', 'jobs', 'backups'],
  copies: ['compute'],
  endpoints: ['endpoints', 'service'],
  failover: ['compute', 'failover'],
  'hosting-setup': ['compute', 'jobs', 'backups', 'repositories', 'safety'],
  customers: ['access', 'compute', 'customers'],
  mail: ['notifications'],
  networks: ['compute', 'readiness', 'storage'],
  panels: ['servers'],
  protection: ['compute', 'own-protection'],
  replication: ['compute', 'jobs'],
  routing: ['compute', 'routing'],
  safety: ['compute', 'failover', 'safety'],
  service: ['alerts', 'service'],
  sites: ['compute', 'jobs', 'sites'],
  storage: ['compute', 'readiness', 'storage'],
  tasks: ['compute', 'tasks'],
  servers: ['compute', 'servers'],
  users: ['access', 'users', 'tokens'],
  ...Object.fromEntries(
    ['audit', 'profile', 'roles', 'sign-in', 'tokens'].map((name) => [name, ['access', name]]),
  ),
};
/** Compressing smaller files saves no packet. */
const WORTH_COMPRESSING_BYTES = 512;
const COMPRESSIBLE = new Set(['.html', '.js', '.css', '.svg', '.json', '.webmanifest']);

const dist = new URL('../dist/', import.meta.url).pathname;

function filesUnder(folder) {
  return readdirSync(folder, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
}

/** Compressed bytes by path below dist. */
const sizes = new Map();
for (const path of filesUnder(dist)) {
  const extension = extname(path);
  if (extension === '.br' || extension === '.gz') {
    rmSync(path);
    continue;
  }
  const bytes = readFileSync(path);
  sizes.set(relative(dist, path), gzipSync(bytes, { level: 9 }).length);
  if (!COMPRESSIBLE.has(extension) || bytes.length < WORTH_COMPRESSING_BYTES) continue;
  writeFileSync(`${path}.gz`, gzipSync(bytes, { level: 9 }));
  writeFileSync(
    `${path}.br`,
    brotliCompressSync(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 11 } }),
  );
  // Removing the original makes the program 2 MiB smaller. A host unpacks the .gz for a client that
  // accepts no compression.
  if (relative(dist, path).startsWith('assets/')) rmSync(path);
}

const manifestPath = join(dist, '.vite/manifest.json');
const manifest = JSON.parse(readFileSync(manifestPath, 'utf8'));
rmSync(dirname(manifestPath), { recursive: true });

/** The files that a browser loads for a chunk, with everything that it imports. */
function filesOf(key, found = new Set()) {
  const chunk = manifest[key];
  if (chunk === undefined) throw new Error(`the build has no ${key}`);
  if (found.has(chunk.file)) return found;
  for (const file of [chunk.file, ...(chunk.css ?? []), ...(chunk.assets ?? [])]) found.add(file);
  for (const imported of chunk.imports ?? []) filesOf(imported, found);
  return found;
}

const bytesOf = (files) => [...files].reduce((sum, file) => sum + sizes.get(file), 0);
const entry = Object.keys(manifest).find((key) => manifest[key].name === 'frame');
const frame = new Set(['index.html', 'theme.js', ...filesOf(entry), ...filesOf(FIRST_PAGE)]);
const wordsFile = (language, name) =>
  Object.keys(manifest).find(
    (key) => key.startsWith(`src/words/${language}/`) && key.endsWith(`/${name}.ts`),
  );
const textsOf = (...names) =>
  Math.max(
    ...LANGUAGES.map((language) =>
      bytesOf(
        new Set(
          names.flatMap((name) => [...filesOf(wordsFile(language, name))].filter((file) => !frame.has(file))),
        ),
      ),
    ),
  );
const pages = Object.keys(manifest).filter((key) => key.startsWith('src/pages/') && key !== FIRST_PAGE);

let over = false;
function report(name, bytes, budget) {
  over ||= bytes > budget;
  console.log(
    `${(bytes / 1024).toFixed(1).padStart(6)} KB gzip of ${budget / 1024}  ${name}${bytes > budget ? '  OVER ITS BUDGET' : ''}`,
  );
}
report(
  'until the first page works',
  bytesOf(frame) + textsOf('common', 'dashboard', 'overview'),
  FIRST_PAGE_BYTES,
);
for (const key of pages) {
  const folder = key.split('/').at(-2);
  const texts = folder === 'pages' || folder === 'dashboard' ? 0 : textsOf(...(TEXTS[folder] ?? [folder]));
  report(
    `more for ${key}`,
    texts + bytesOf([...filesOf(key)].filter((file) => !frame.has(file))),
    OWN_BUDGETS[key] ?? OTHER_PAGE_BYTES,
  );
}
if (over) {
  console.error('the console is over its budget: split a page, or load what is seldom used later');
  process.exit(1);
}
