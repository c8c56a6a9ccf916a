import type { Locator } from '@playwright/test';
import { expect, loaded, test } from '../support/test.ts';
import { time, timeEveryPage } from './clicks.ts';

const LISTS = [
  { path: '/servers', list: 'servers', one: 'server', sought: 'pbx17' },
  { path: '/customers', list: 'customers', one: 'customer', sought: 'customer17' },
];

/** Clicks the last link first, so that the list or page ends in its original state. */
async function timeEach(metric: string, links: Locator): Promise<void> {
  await expect(links.nth(1)).toBeVisible();
  for (const link of (await links.all()).reverse()) await time(metric, link);
}

test('every page is drawn', async ({ watch }) => {
  const page = await watch.open('/settings/license');
  await loaded(page);
  await timeEveryPage(page, { Overview: 'overview', Servers: 'servers', Customers: 'customers' });
});

for (const { path, list, one, sought } of LISTS)
  test(`the ${list} are sorted, filtered and searched, and one is opened`, async ({ watch }) => {
    const page = await watch.open(path);
    const main = page.getByRole('main');
    await loaded(page);
    await time(list, main.getByRole('button', { name: 'Next' }).first());
    await timeEach(list, main.locator('thead a'));
    await timeEach(list, main.getByRole('navigation', { name: 'Show' }).getByRole('link'));
    await time(list, main.getByRole('searchbox').first(), sought);
    await time(one, main.getByRole('link', { name: sought, exact: true }).first());
    await timeEach(one, main.locator('nav:has(a[aria-current=page])').first().getByRole('link'));
  });
