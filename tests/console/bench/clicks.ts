/** Times clicks, and prints each as a line of JSON for `tests/labs/bench/test_console.py`. */

import type { Locator, Page } from '@playwright/test';
import { expect } from '../support/test.ts';

/**
 * Runs in the page: the time from a click, or from typing, until the last answer has come and is
 * drawn.
 */
async function measure(element: HTMLElement, typed: string | undefined) {
  const QUIET_MS = 150;
  const { fetch } = window;
  const address = location.href;
  let start = performance.now();
  let open = 0;
  let last: number;
  const changed = () => requestAnimationFrame(() => (last = performance.now()));
  performance.clearResourceTimings();
  window.fetch = (...request) => {
    open += 1;
    return fetch(...request).finally(() => {
      open -= 1;
      last = performance.now();
    });
  };
  const observer = new MutationObserver(changed);
  observer.observe(document.body, { subtree: true, childList: true });
  if (typed === undefined) element.click();
  else {
    Object.assign(element, { value: typed }).dispatchEvent(new Event('input', { bubbles: true }));
    // A search waits for more letters before it begins.
    while (location.href === address) start = await new Promise(requestAnimationFrame);
  }
  await new Promise(requestAnimationFrame);
  last = performance.now();
  const isBusy = () => open > 0 || document.querySelector('[aria-busy=true]') !== null;
  while (isBusy() || performance.now() - last < QUIET_MS) await new Promise(requestAnimationFrame);
  observer.disconnect();
  window.fetch = fetch;
  const [slowest] = performance.getEntriesByType('resource').sort((a, b) => b.duration - a.duration);
  return {
    time: Math.round(last - start),
    slowest: slowest && `${slowest.name.replace(location.origin, '')} ${Math.round(slowest.duration)} ms`,
  };
}

/** Clicks the target, or types into it. The time counts towards this metric. */
export async function time(metric: string, target: Locator, typed?: string): Promise<void> {
  const { time, slowest } = await target.evaluate(measure, typed);
  const { pathname, search } = new URL(target.page().url());
  console.log(JSON.stringify({ [metric]: time, page: pathname + search, slowest }));
  await expect(target.page().getByRole('main').getByRole('alert')).toHaveCount(0);
}

/**
 * Opens each entry of the menu and each of its tabs. `metrics` names the pages that have their own.
 */
export async function timeEveryPage(page: Page, metrics: Record<string, string>): Promise<void> {
  const open = async (link: Locator) => time(metrics[await link.innerText()] ?? 'others', link);
  const entries = page.getByRole('complementary').getByRole('navigation').getByRole('link');
  await expect(entries).toHaveCount(8);
  for (const entry of await entries.all()) {
    await open(entry);
    const tabs = page.getByRole('navigation', { name: await entry.innerText(), exact: true });
    for (const tab of (await tabs.locator('xpath=a[not(ancestor::main)]').all()).slice(1)) await open(tab);
  }
}
