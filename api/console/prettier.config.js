import { fileURLToPath } from 'node:url';

export default {
  // As in rustfmt.toml.
  printWidth: 110,
  singleQuote: true,
  // By its path, so that tests/console finds it too.
  plugins: [fileURLToPath(import.meta.resolve('prettier-plugin-svelte'))],
};
