import { defineConfig } from '@playwright/test';
import base from './playwright.config.ts';

/** `make pictures`. The test starts the demo and signs in by itself. */
export default defineConfig(base, {
  testDir: 'pictures',
  outputDir: 'pictures/test-results',
  globalSetup: [],
  timeout: 900_000,
  expect: { timeout: 240_000 },
  use: { actionTimeout: 60_000 },
});
