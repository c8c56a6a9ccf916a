import { AxeBuilder } from '@axe-core/playwright';
import type { Page } from '@playwright/test';
import { expect, loaded, picture } from './test.ts';

const WCAG = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice'];

/** Checks a page with axe in both themes, and that it fits a phone. Restores theme and size. */
export async function checkLooks(page: Page, name: string): Promise<void> {
  const size = page.viewportSize();
  // A message that is fading in has too little contrast.
  await page.emulateMedia({ reducedMotion: 'reduce' });
  await loaded(page);
  await picture(page, `${name}-light`);
  // The console has no frames, so axe needs no second page to join their results.
  const found = async (axe: AxeBuilder) =>
    (await axe.setLegacyMode().analyze()).violations.map(({ id, nodes }) => `${id}: ${nodes.map((node) => node.html).join(' | ')}`);
  expect(await found(new AxeBuilder({ page }).withTags(WCAG))).toEqual([]);
  // Another theme changes colours only.
  await page.emulateMedia({ colorScheme: 'dark' });
  await picture(page, `${name}-dark`);
  expect(await found(new AxeBuilder({ page }).withRules(['color-contrast']))).toEqual([]);
  await page.setViewportSize({ width: 390, height: 844 });
  await picture(page, `${name}-phone`);
  const tooWide = () => page.locator('html, dialog[open]').evaluateAll((all) => Math.max(...all.map((one) => one.scrollWidth - one.clientWidth)));
  await expect.poll(tooWide).toBe(0);
  await page.emulateMedia({ colorScheme: 'light' });
  if (size !== null) await page.setViewportSize(size);
}
