import type { Page } from '@playwright/test';
import { expect, loaded } from './test.ts';

/** Opens a page that is a tab of an entry of the menu. */
export async function openTab(page: Page, entry: string, tab: string): Promise<void> {
  await page
    .getByRole('navigation', { name: 'Pages', exact: true })
    .getByRole('link', { name: entry, exact: true })
    .click();
  await page
    .getByRole('navigation', { name: entry, exact: true })
    .getByRole('link', { name: tab, exact: true })
    .click();
  await expect(page.getByRole('heading', { level: 1 })).toHaveText(tab);
}

/**
 * Opens each entry of the menu and each of its tabs, and calls `visit` there. Returns the names of
 * the pages.
 */
export async function openEveryPage(page: Page, visit?: (name: string) => Promise<void>): Promise<string[]> {
  const names: string[] = [];
  for (const entry of await page.getByRole('complementary').getByRole('navigation').getByRole('link').all()) {
    await entry.click();
    await expect(entry).toHaveAttribute('aria-current', 'page');
    // A page's own tabs, which are inside `main`, may have the same name.
    const tabs = await page
      .getByRole('navigation', { name: await entry.innerText(), exact: true })
      .locator('xpath=a[not(ancestor::main)]')
      .all();
    for (const [index, link] of (tabs.length === 0 ? [entry] : tabs).entries()) {
      const name = await link.innerText();
      if (index > 0) await link.click();
      await expect(page.getByRole('heading', { level: 1 })).toHaveText(name);
      await loaded(page);
      await visit?.(name);
      names.push(name);
    }
  }
  return names;
}
