import { defineConfig } from '@playwright/test';
import { shared } from './playwright.config.ts';

const RESULTS = 'sites/test-results';
process.env['PALISADE_RESULTS'] = RESULTS;

/**
 * The tests in `sites`, for two clusters that run containers. README.md says what they must have.
 */
export default defineConfig(shared, {
  testDir: 'sites',
  expect: { timeout: 60_000 },
  timeout: 480_000,
  use: { actionTimeout: 60_000 },
  outputDir: RESULTS,
});
