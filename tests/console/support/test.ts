/** A `test` that also fails on errors in a page and on requests to other machines. */

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import {
  test as base,
  expect,
  type Browser,
  type BrowserContextOptions,
  type ConsoleMessage,
  type Locator,
  type Page,
  type Request,
} from '@playwright/test';
import { SCREENSHOTS, SESSION_FILE } from './environment.ts';

const LOOPBACK = new Set(['127.0.0.1', 'localhost', '[::1]']);

/**
 * The requests of each page that have no whole answer yet, without the live stream, a guest's
 * output and the check for a silent host.
 */
const openRequests = new WeakMap<Page, Set<Request>>();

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
    // Closing takes the prepared answers away first, so a page that polls may then get an error.
    const unexpected = problems.filter((problem) => !expected.some((text) => text.test(problem)));
    for (const closeContext of close) await closeContext();
    expect(unexpected).toEqual([]);
  },
});

export { expect };

/** A page that records its problems. Console errors include policy violations. */
async function newPage(
  browser: Browser,
  options: BrowserContextOptions | undefined,
  problems: string[],
): Promise<Page> {
  const context = await browser.newContext({ storageState: SESSION_FILE, ...options });
  const page = await context.newPage();
  page.on('console', (message) => {
    if (isPastNotReady(message)) return;
    if (message.type() === 'error' || message.type() === 'warning')
      problems.push(`console: ${message.text()}`);
  });
  page.on('pageerror', (error) => problems.push(`page error: ${error.message}`));
  page.on('dialog', (dialog) => {
    problems.push(`dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  context.on('request', (request) => {
    const { hostname, protocol } = new URL(request.url());
    if (protocol.startsWith('http') && !LOOPBACK.has(hostname))
      problems.push(`request to another machine: ${request.url()}`);
  });
  trackRequests(page);
  return page;
}

/**
 * A host that needs over two seconds to read the past answers 503, and the console asks again.
 * That is the protocol, but the browser logs every such status as an error.
 */
function isPastNotReady(message: ConsoleMessage): boolean {
  return (
    /^Failed to load resource: .* status of 503/.test(message.text()) &&
    /\/api\/v1\/.*[?&]at=/.test(message.location().url)
  );
}

function trackRequests(page: Page): void {
  const open = new Set<Request>();
  openRequests.set(page, open);
  page.on(
    'request',
    (request) =>
      request.resourceType() === 'eventsource' ||
      request.url().endsWith('?follow=true') ||
      (request.resourceType() === 'fetch' && request.url().endsWith('/theme.js')) ||
      open.add(request),
  );
  page.on('requestfinished', (request) => open.delete(request));
  page.on('requestfailed', (request) => open.delete(request));
  // The end of a request of the previous document is not always reported.
  page.on('domcontentloaded', () => open.clear());
}

/** Waits until a page has all its parts. Until then they move, and a click can miss its target. */
export async function loaded(page: Page): Promise<void> {
  const requests = () => [...(openRequests.get(page) ?? [])].map((request) => request.url());
  const busy = () =>
    page.evaluate(async () => {
      await new Promise(requestAnimationFrame);
      // The console fetches its texts before it draws anything, also after the event `load`.
      return Array.from(
        document.querySelectorAll('#console:empty, [aria-busy=true]'),
        (part) => part.outerHTML,
      );
    });
  // An answer can lead to the next request, so look before and after a frame.
  await expect
    .poll(async () => [...requests(), ...(await busy()), ...requests()], { intervals: [50] })
    .toEqual([]);
}

/**
 * Starts to watch for a text that shows only briefly, which locators can miss between two looks.
 * Returns a function for `expect.poll`: whether the text has been visible.
 */
export async function watchFor(within: Locator, text: RegExp): Promise<() => Promise<boolean>> {
  const sighting = await within.evaluateHandle((element: HTMLElement, text) => {
    const sighting = { happened: false };
    const look = () => (sighting.happened ||= text.test(element.innerText));
    new MutationObserver(look).observe(element, { subtree: true, childList: true, characterData: true });
    return sighting;
  }, text);
  return () => sighting.evaluate(({ happened }) => happened);
}

/**
 * The undo button of the message with this text, not that of an earlier one. A message disappears
 * after eight seconds unless it has the pointer, so this leaves the pointer on it.
 */
export async function holdUndo(page: Page, message: string): Promise<Locator> {
  const undo = page.locator('.toast').filter({ hasText: message }).getByRole('button', { name: /^Undo/ });
  await undo.hover();
  return undo;
}

/** Undoes what the message with this text reports. */
export async function undo(page: Page, message: string): Promise<void> {
  await (await holdUndo(page, message)).click();
}

/** Takes a screenshot if PALISADE_SCREENSHOTS is set. */
export async function screenshot(page: Page, name: string): Promise<void> {
  if (SCREENSHOTS === undefined) return;
  mkdirSync(SCREENSHOTS, { recursive: true });
  await page.screenshot({ path: join(SCREENSHOTS, `${name}.png`) });
}

/** The row of an address in the list of active blocks. */
export function rowOf(page: Page, address: string) {
  return page.getByRole('row').filter({ has: page.getByText(address, { exact: true }) });
}

/** Searches the active blocks for one address, and waits until the other rows have left. */
export async function findBlock(page: Page, address: string): Promise<Locator> {
  await page.getByRole('searchbox').fill(address);
  await expect(page.getByText('1 address found')).toBeVisible();
  return rowOf(page, address);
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
