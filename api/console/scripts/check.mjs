// `npm run check` and `npm run quick`: runs the checks side by side, and fails if one fails.
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const CONSOLE = fileURLToPath(new URL('..', import.meta.url));
const ROOT = resolve(CONSOLE, '../..');
const BROWSER_TESTS = join(ROOT, 'tests/console');

/** Runs a script of package.json, and prints its output in one piece. Returns whether it passed. */
function run(script, ...more) {
  const child = spawn('npm', ['run', '--silent', script, '--', ...more], { cwd: CONSOLE });
  const output = [];
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => output.push(chunk));
  return new Promise((done, fail) => {
    child.on('error', fail);
    child.on('close', (status) => {
      process.stdout.write(Buffer.concat(output));
      console.log(`${script}: ${status === 0 ? 'ok' : 'FAILED'}`);
      done(status === 0);
    });
  });
}

const isIn = (folder, file) => `${file}/`.startsWith(join(folder, '/'));
const formatAndLint = (paths) => [run('prettier', '--check', ...paths), run('eslint', ...paths)];

function quick(names) {
  const files = names.map((name) => resolve(ROOT, name));
  // A deleted file, or one that the console reads from elsewhere, matters only to types and tests.
  const checked = files.filter(
    (file) => existsSync(file) && (isIn(CONSOLE, file) || isIn(BROWSER_TESTS, file)),
  );
  const isConsoleTouched = files.some((file) => !isIn(BROWSER_TESTS, file));
  return [
    ...(checked.length > 0 ? formatAndLint(checked) : []),
    // All tests run: `vitest related` loads as many modules just to choose some, and misses those
    // that read a file as text.
    ...(isConsoleTouched ? [run('svelte-check'), run('test')] : []),
  ];
}

const [mode, ...names] = process.argv.slice(2);
if (mode === 'quick' ? names.length === 0 : mode !== undefined) {
  console.error("usage: npm run check, or npm run quick -- FILE... with paths from the repository's root");
  process.exit(2);
}
const checks =
  mode === 'quick' ? quick(names) : [...formatAndLint([CONSOLE, BROWSER_TESTS]), run('svelte-check')];
process.exitCode = (await Promise.all(checks)).every(Boolean) ? 0 : 1;
