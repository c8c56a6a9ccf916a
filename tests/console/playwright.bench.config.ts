import { defineConfig } from '@playwright/test';
import { shared } from './playwright.config.ts';

const RESULTS = 'bench/test-results';
process.env['PALISADE_RESULTS'] = RESULTS;

/** Times the pages of a running host: `tests/labs/bench/test_console.py`. */
export default defineConfig(shared, { testDir: 'bench', reporter: 'list', outputDir: RESULTS });
