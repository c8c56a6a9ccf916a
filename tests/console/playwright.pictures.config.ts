import { defineConfig } from '@playwright/test';
import { shared } from './playwright.config.ts';

/** For `scripts/pictures.sh`. The test starts the demo and signs in by itself. */
export default defineConfig(shared, {
  testDir: 'pictures',
  outputDir: 'pictures/test-results',
  globalSetup: [],
  timeout: 900_000,
  expect: { timeout: 240_000 },
  use: { actionTimeout: 60_000 },
});
