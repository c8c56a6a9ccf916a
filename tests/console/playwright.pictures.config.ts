import { defineConfig } from '@playwright/test';
import { shared } from './playwright.config.ts';

/** `make pictures`. The test starts the demo and signs in by itself. */
export default defineConfig(shared, {
  testDir: 'pictures',
  outputDir: 'pictures/test-results',
  globalSetup: [],
  timeout: 900_000,
  expect: { timeout: 240_000 },
  use: { actionTimeout: 60_000 },
});
