/** A `test` that also fails on errors in a page and on requests to other machines. */

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test as base, expect, type Browser, type BrowserContextOptions, type Page } from '@playwright/test';
import { SCREENSHOTS, SESSION_FILE } from './environment.ts';

const LOOPBACK = new Set(['127.0.0.1', 'localhost', '[::1]']);

export interface Watch {
  /** Opens a page in its own browser context, signed in by default. */
  open: (path: string, options?: BrowserContextOptions) => Promise<Page>;
  /** Allows errors with this text. */
  expectError: (text: RegExp) => void;
}

export const test = base.extend<{ watch: Watch }>({
  watch: async ({ browser }, use) => {
    const problems: string[] = [];
    const expected: RegExp[] = [];
    const close: (() => Promise<void>)[] = [];
    await use({
      open: async (path, options) => {
        const page = await newPage(browser, options, problems);
        close.push(async () => {
          // A route that still waits for the host's answer would fail with its context.
          if (!page.isClosed()) await page.unrouteAll({ behavior: 'ignoreErrors' });
          await page.context().close();
        });
        await page.goto(path);
        return page;
      },
      expectError: (text) => expected.push(text),
    });
    for (const one of close) await one();
    expect(problems.filter((problem) => !expected.some((text) => text.test(problem)))).toEqual([]);
  },
});

export { expect };

/** A page that records its problems. Console errors include policy violations. */
async function newPage(browser: Browser, options: BrowserContextOptions | undefined, problems: string[]): Promise<Page> {
  const context = await browser.newContext({ storageState: SESSION_FILE, ...options });
  const page = await context.newPage();
  page.on('console', (message) => {
    if (message.type() === 'error' || message.type() === 'warning') problems.push(`console: ${message.text()}`);
  });
  page.on('pageerror', (error) => problems.push(`page error: ${error.message}`));
  page.on('dialog', (dialog) => {
    problems.push(`dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  context.on('request', (request) => {
    const { hostname, protocol } = new URL(request.url());
    if (protocol.startsWith('http') && !LOOPBACK.has(hostname)) problems.push(`request to another machine: ${request.url()}`);
  });
  return page;
}

/** Takes a screenshot if PALISADE_SCREENSHOTS is set. */
export async function picture(page: Page, name: string): Promise<void> {
  if (SCREENSHOTS === undefined) return;
  mkdirSync(SCREENSHOTS, { recursive: true });
  await page.screenshot({ path: join(SCREENSHOTS, `${name}.png`) });
}

/** The row of an address in the list of active blocks. */
export function rowOf(page: Page, address: string) {
  return page.getByRole('row').filter({ has: page.getByText(address, { exact: true }) });
}

/** Blocks an address by hand, through the console. */
export async function blockByHand(page: Page, address: string, duration = '1 hour'): Promise<void> {
  await page.getByRole('button', { name: 'Block an address' }).click();
  const dialog = page.getByRole('dialog', { name: 'Block an address' });
  await dialog.getByLabel('Address').fill(address);
  await dialog.getByLabel('For').selectOption({ label: duration });
  await dialog.getByLabel('Note').fill('a test of the console');
  await dialog.getByRole('button', { name: 'Block', exact: true }).click();
  await expect(dialog).toBeHidden();
}
