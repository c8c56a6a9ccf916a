/**
 * xterm.js, set up for the console's content security policy and for output that cannot be trusted.
 */

import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import '@xterm/xterm/css/xterm.css';

/** The escape sequence with which a program makes its text a link. */
const OSC_LINK = 8;
const SCROLLBACK_LINES = 5000;
/**
 * The ratio that WCAG asks of text. xterm.js lightens colours that have less, such as dark blue.
 */
const MIN_CONTRAST = 4.5;
/**
 * The terminal is dark in both themes, since programs choose their colours for a dark background.
 */
const THEME = {
  background: '#0d1517',
  foreground: '#e9e8e2',
  cursor: '#62cdbf',
  selectionBackground: '#2f5b5a',
};

/**
 * Stands in for the `<style>` elements of xterm.js, which the policy forbids; `scripts/xterm.ts`
 * makes xterm.js create this element instead. The policy allows constructed style sheets.
 */
class AdoptedStyle extends HTMLElement {
  readonly #sheet = new CSSStyleSheet();

  override set textContent(rules: string) {
    this.#sheet.replaceSync(rules);
  }

  connectedCallback(): void {
    document.adoptedStyleSheets = [...document.adoptedStyleSheets, this.#sheet];
  }

  disconnectedCallback(): void {
    document.adoptedStyleSheets = document.adoptedStyleSheets.filter((sheet) => sheet !== this.#sheet);
  }
}

customElements.define('adopted-style', AdoptedStyle);

/**
 * Opens a terminal that fills this element. The guest gets no links, and no addon gives it the
 * clipboard.
 */
export function openTerminal(parent: HTMLElement): Terminal {
  const fontFamily = getComputedStyle(parent).getPropertyValue('--mono');
  const terminal = new Terminal({
    fontFamily,
    fontSize: 13,
    lineHeight: 1.15,
    scrollback: SCROLLBACK_LINES,
    minimumContrastRatio: MIN_CONTRAST,
    theme: THEME,
    logLevel: 'off',
  });
  terminal.parser.registerOscHandler(OSC_LINK, () => true);
  terminal.attachCustomKeyEventHandler((event) => !isForBrowser(event, terminal));
  terminal.open(parent);
  // After a copy, the next Ctrl+C interrupts the program again.
  terminal.element?.addEventListener('copy', () => terminal.clearSelection());

  const addon = new FitAddon();
  terminal.loadAddon(addon);
  // A hidden terminal has no width, and keeps its size.
  const fit = () => parent.clientWidth > 0 && addon.fit();
  const observer = new ResizeObserver(fit);
  terminal.loadAddon({ activate: () => observer.observe(parent), dispose: () => observer.disconnect() });
  fit();
  return terminal;
}

/**
 * Shift+Tab leaves the terminal, which would otherwise trap the keyboard. Ctrl+C copies a
 * selection.
 */
function isForBrowser({ key, shiftKey, ctrlKey }: KeyboardEvent, terminal: Terminal): boolean {
  return (key === 'Tab' && shiftKey) || (key === 'c' && ctrlKey && terminal.hasSelection());
}
