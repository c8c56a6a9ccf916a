import { svelte } from '@sveltejs/vite-plugin-svelte';
import { defineConfig } from 'vitest/config';
import { xtermWithoutInlineStyles } from './scripts/xterm.ts';

/** Older browsers would make Lightning CSS rewrite `light-dark()` into twice as much CSS. */
const BROWSERS = ['chrome123', 'firefox121', 'safari17.5'];

/** The host that `npm run dev` uses. */
const HOST = process.env['PALISADE_DEV_HOST'] ?? 'https://127.0.0.1:8443';

export default defineConfig({
  plugins: [svelte(), xtermWithoutInlineStyles()],
  build: {
    target: BROWSERS,
    cssTarget: BROWSERS,
    // The content-security policy allows scripts, styles and images of this origin only: no data:
    // URLs, no inline script.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    // One file for all that the frame imports: forty small ones would compress worse.
    rolldownOptions: { output: { codeSplitting: { groups: [{ name: 'frame', tags: ['$initial'] }] } } },
    reportCompressedSize: false,
    // `scripts/finish.mjs` reads it for the size of each page, and removes it.
    manifest: true,
    // The licences of all bundled packages, which hosts serve with the console.
    license: { fileName: 'licenses.txt' },
  },
  server: { proxy: { '/api': { target: HOST, secure: false, ws: true } } },
  test: {
    include: ['src/**/*.test.ts'],
    setupFiles: ['src/words/all.setup.ts'],
    // Starting a process and loading the texts for each file would take most of the time.
    isolate: false,
    pool: 'threads',
    maxWorkers: 1,
  },
});
