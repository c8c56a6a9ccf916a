import { existsSync } from 'node:fs';
import { defineConfig } from '@playwright/test';
import { RUNS_ALL } from './support/share.ts';

/** The caller starts the hosts and an attack, and sets the environment variables of README.md. */
const base = process.env['PALISADE_CONSOLE'];
if (base === undefined) throw new Error('PALISADE_CONSOLE must hold the address of a running console');

/** What the other configurations build on. */
export const shared = defineConfig({
  // A test that is filtered out here is not listed, and counts neither as passed nor as skipped.
  grepInvert: RUNS_ALL ? [] : [/@extra/],
  workers: 1,
  retries: 0,
  forbidOnly: true,
  timeout: 120_000,
  expect: { timeout: 15_000 },
  reporter: [['./support/reporter.ts']],
  outputDir: 'test-results',
  globalSetup: './support/sign-in.ts',
  use: {
    baseURL: base,
    ignoreHTTPSErrors: true,
    viewport: { width: 1360, height: 900 },
    // A trace of every test would slow the run down; `--trace on` records one.
    screenshot: 'only-on-failure',
    launchOptions: {
      executablePath:
        process.env['PALISADE_CHROMIUM'] ??
        ['/usr/bin/chromium-headless-shell', '/usr/bin/chromium'].find((path) => existsSync(path)),
      args: [
        '--no-sandbox',
        '--disable-gpu',
        '--disable-quic',
        '--no-first-run',
        '--disable-background-networking',
        '--disable-component-update',
        '--disable-sync',
      ],
    },
  },
});

const FRESH_ATTACK = '**/protection/{an-attacker,attacks,blocks,dashboard,endpoints}.spec.ts';
const EVERY_PAGE = '**/everybody.spec.ts';

export default defineConfig(shared, {
  testDir: 'tests',
  // All tests share one cluster. Some need the attack while it is fresh. The German pages are read
  // before other tests write English notes into the log. Those of access add the first user.
  projects: [
    { name: 'attack', testMatch: FRESH_ATTACK },
    { name: 'pages', testMatch: EVERY_PAGE },
    { name: 'protection', testDir: 'tests/protection', testIgnore: FRESH_ATTACK },
    { name: 'others', testIgnore: ['**/tests/protection/*', '**/tests/access/*', EVERY_PAGE] },
    { name: 'access', testDir: 'tests/access' },
  ],
});
