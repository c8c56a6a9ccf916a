import js from '@eslint/js';
import svelte from 'eslint-plugin-svelte';
import { defineConfig, globalIgnores } from 'eslint/config';
import globals from 'globals';
import ts from 'typescript-eslint';

export default defineConfig(
  globalIgnores(['dist/', '.svelte-check/', '**/test-results/']),
  js.configs.recommended,
  ts.configs.recommended,
  svelte.configs.recommended,
  { files: ['src/**', 'public/**'], languageOptions: { globals: globals.browser } },
  { files: ['scripts/**'], languageOptions: { globals: globals.node } },
  { files: ['**/*.svelte', '**/*.svelte.ts'], languageOptions: { parserOptions: { parser: ts.parser } } },
  {
    // The rule knows no types, so TypeScript checks for undefined names in components instead.
    files: ['**/*.svelte'],
    rules: { 'no-undef': 'off' },
  },
  // Without this, the parser declares all of TypeScript's library again for each file.
  { languageOptions: { parserOptions: { lib: [] } } },
  {
    // As in TypeScript, a parameter may exist only for its type, and a member only to keep it out
    // of `...rest`.
    rules: {
      '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_', ignoreRestSiblings: true }],
    },
  },
  {
    files: ['src/**'],
    rules: {
      'no-restricted-syntax': [
        'error',
        {
          selector:
            'CallExpression > MemberExpression.callee[property.name=/^(match|matchAll|replace|replaceAll|split|startsWith|endsWith|includes)$/]' +
            ':matches([object.name=/^(detail|message|reason)$/], [object.property.name=/^(detail|message|reason|sentence)$/])',
          message:
            "A host's sentence may change. Give the API a code or a member for what the page needs of it.",
        },
      ],
    },
  },
  {
    // Their sets, dates and parameters are local values or lists of listeners, on which no effect
    // may depend.
    files: ['src/state/{blocklist,polled,route}.svelte.ts', 'src/pages/cluster/events/Moments.svelte'],
    rules: { 'svelte/prefer-svelte-reactivity': 'off' },
  },
  {
    // It removes a terminal's escape sequences, which consist of control characters.
    files: ['src/pages/servers/guest/output.ts'],
    rules: { 'no-control-regex': 'off' },
  },
);
