import { fileURLToPath } from 'node:url';

export default {
  printWidth: 110,
  singleQuote: true,
  // The plugin is named by its path, so that tests/console finds it too.
  plugins: [fileURLToPath(import.meta.resolve('prettier-plugin-svelte'))],
};
