import type { Plugin } from 'vite';

/**
 * The places where xterm.js makes inline styles, which the content security policy forbids, each
 * with a form that the policy allows. `src/pages/servers/guest/xterm.ts` defines `adopted-style`.
 */
const REPLACEMENTS = [
  { from: '.createElement("style")', to: '.createElement("adopted-style")', times: 3 },
  { from: '.setAttribute("style",', to: '.style.cssText=(', times: 1 },
];

/**
 * Makes xterm.js work without `unsafe-inline`. The build fails if a new version has other such
 * places.
 */
export function xtermWithoutInlineStyles(): Plugin {
  return {
    name: 'xterm-without-inline-styles',
    transform: {
      filter: { id: /@xterm\/xterm\/lib\/xterm\.mjs$/ },
      handler(code) {
        for (const { from, to, times } of REPLACEMENTS) {
          const parts = code.split(from);
          if (parts.length - 1 !== times)
            this.error(
              `xterm.js has '${from}' ${parts.length - 1} times, not ${times}; update scripts/xterm.ts`,
            );
          code = parts.join(to);
        }
        return { code, map: null };
      },
    },
  };
}
