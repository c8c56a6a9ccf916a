import { defineConfig } from '@playwright/test';
import { shared } from './playwright.config.ts';

/**
 * The tests in `cluster`, which open the consoles of three hosts and kill the leader. The caller
 * starts the hosts, describes them in PALISADE_CLUSTER (see `cluster/hosts.ts`), and sets
 * PALISADE_CONSOLE to one of their consoles.
 */
export default defineConfig(shared, {
  testDir: 'cluster',
  // On a busy machine each of the several pages of a test takes its time.
  timeout: 240_000,
  reporter: [['./cluster/reporter.ts']],
  // The other tests may run at the same time, and empty their own folder.
  outputDir: 'cluster/test-results',
  // Each host has its own sessions.
  globalSetup: [],
});
