import { defineConfig } from '@playwright/test';
import { shared } from './playwright.config.ts';

// The other tests may run at the same time: they have their own folder and session.
const RESULTS = 'servers/test-results';
process.env['PALISADE_RESULTS'] = RESULTS;

/** The tests in `servers` need hosts that run containers, as README.md describes. */
export default defineConfig(shared, {
  testDir: 'servers',
  expect: { timeout: 60_000 },
  timeout: 240_000,
  // Each test builds on the one before.
  maxFailures: 1,
  outputDir: RESULTS,
});
