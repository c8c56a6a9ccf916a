import { AxeBuilder } from '@axe-core/playwright';
import type { Page } from '@playwright/test';
import { RUNS_ALL } from './share.ts';
import { expect, loaded, screenshot } from './test.ts';

const WCAG = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice'];

/**
 * Checks that a page fits a phone. When all tests run, it also checks the page with axe, which
 * takes seconds.
 */
export async function checkLooks(page: Page, name: string): Promise<void> {
  await (RUNS_ALL ? checkWithAxe(page, name) : loaded(page));
  await checkFitsPhone(page, name);
}

/** Checks a page with axe in both themes, and leaves it in the light theme. */
export async function checkWithAxe(page: Page, name: string): Promise<void> {
  // A message that is fading in has too little contrast.
  await page.emulateMedia({ reducedMotion: 'reduce' });
  await loaded(page);
  await screenshot(page, `${name}-light`);
  // The console has no frames, so axe needs no second page to join their results.
  const found = async (axe: AxeBuilder) =>
    (await axe.setLegacyMode().analyze()).violations.map(
      ({ id, nodes }) => `${id}: ${nodes.map((node) => node.html).join(' | ')}`,
    );
  expect(await found(new AxeBuilder({ page }).withTags(WCAG))).toEqual([]);
  // Another theme changes colours only.
  await page.emulateMedia({ colorScheme: 'dark' });
  await screenshot(page, `${name}-dark`);
  expect(await found(new AxeBuilder({ page }).withRules(['color-contrast']))).toEqual([]);
  await page.emulateMedia({ colorScheme: 'light' });
}

/**
 * Checks that neither a page nor its dialog is wider than a phone, and restores the window's size.
 */
export async function checkFitsPhone(page: Page, name: string): Promise<void> {
  const size = page.viewportSize();
  await page.setViewportSize({ width: 390, height: 844 });
  const tooWide = () =>
    page
      .locator('html, dialog[open]')
      .evaluateAll((elements) =>
        Math.max(...elements.map((element) => element.scrollWidth - element.clientWidth)),
      );
  await expect.poll(tooWide, { message: `${name} is wider than a phone` }).toBe(0);
  await screenshot(page, `${name}-phone`);
  if (size !== null) await page.setViewportSize(size);
}
