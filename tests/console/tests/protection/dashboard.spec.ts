import type { Page } from '@playwright/test';
import { withAlert } from '../../support/alerts.ts';
import { ENFORCING, HOSTS } from '../../support/environment.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, loaded, test } from '../../support/test.ts';

/** This page sends no request, so that answers can be prepared before the dashboard opens. */
const EMPTY = 'about:blank';

/**
 * Answers a list of the API: the hosts under test have no country database, and nothing that fails.
 */
async function answer(page: Page, path: string, items: unknown[]): Promise<void> {
  await page.route(`**/api/v1${path}*`, (route) =>
    route.fulfill({ json: { items, total: items.length, as_of: 0, now: new Date().toISOString() } }),
  );
}

test('hosts that only watch are named, with the reason', EXTRA, async ({ watch }) => {
  const page = await watch.open('/dashboard');
  await expect(page.getByRole('list', { name: 'Hosts' }).getByText('blocking')).toHaveCount(ENFORCING);
  await expect(page.getByText(/only watch(es)?:$/)).toHaveCount(ENFORCING < HOSTS ? 1 : 0);
});

test('an attacked telephone system leads to its attacks in the chosen range', EXTRA, async ({ watch }) => {
  const page = await watch.open('/dashboard');
  await page.getByLabel('Range of time').selectOption('Last 7 days');
  await expect(page).toHaveURL(/\?range=7d$/);
  await expect(page.getByText('attacks, last 7 days')).toBeVisible();
  await loaded(page);
  await page.getByRole('list', { name: 'Attacks per telephone system' }).getByRole('link').first().click();
  await expect(page).toHaveURL(/\/attacks\?q=to%3A[^&]+&range=7d$/);
});

test('the map and the list of countries lead to the same blocked addresses', EXTRA, async ({ watch }) => {
  const page = await watch.open(EMPTY);
  await answer(page, '/blocks/countries', [
    { country: 'PL', addresses: 12 },
    { country: 'SG', addresses: 3 },
    { country: 'AA', addresses: 2 },
  ]);
  await page.goto('/dashboard');
  await expect(page.getByRole('list', { name: 'Most blocked countries' }).getByRole('link')).toHaveText([
    /Poland.*12/,
    /Singapore.*3/,
  ]);
  await expect(page.getByText('2 from unknown places')).toBeVisible();
  await expect(page.getByRole('list', { name: 'Colours of the map' }).getByRole('listitem')).toHaveText([
    /^3/,
    /./,
    /./,
    /./,
    /12$/,
  ]);
  const map = page.getByRole('group', { name: /^Map of blocked addresses/ });
  await map.getByRole('link', { name: 'Poland: 12 blocked addresses' }).focus();
  await page.keyboard.press('ArrowRight');
  await expect(map.getByRole('link', { name: 'Singapore: 3 blocked addresses' })).toBeFocused();
  await page.keyboard.press('Enter');
  await expect(page).toHaveURL(/\/blocks\?country=SG$/);
  await expect(page.getByRole('heading', { name: 'Active blocks' })).toBeVisible();
  await page.goBack();
  await expect(map).toBeVisible();
  await loaded(page);
  await page.getByRole('button', { name: 'Attacks', exact: true }).click();
  await expect(page).toHaveURL(/\?countries=attacks$/);
  await expect(page.getByRole('heading', { name: 'Attacks per country' })).toBeVisible();
});

test('what needs attention is listed with the page that mends it', EXTRA, async ({ watch }) => {
  const page = await watch.open(EMPTY);
  await withAlert(page, 'task-failing', 'task webhook: <b>HTTP 500</b>', 'host');
  await page.goto('/');
  await loaded(page);
  await page.getByRole('button', { name: 'Show the details' }).click();
  const need = page.getByRole('region', { name: 'Needs attention' }).getByRole('listitem');
  await expect(need).toContainText(/A background task of host1 fails\..*task webhook: <b>HTTP 500<\/b>/s);
  await expect(need).not.toContainText('a command');
  await expect(need.getByRole('link')).toHaveAttribute('href', '/cluster');
});

test('a part that cannot be loaded fails alone, and can be tried again', EXTRA, async ({ watch }) => {
  watch.expectError(/Failed to load resource/);
  const page = await watch.open(EMPTY);
  await page.route('**/api/v1/stats/endpoints*', (route) => route.abort());
  await page.goto('/dashboard');
  const part = page.getByRole('region', { name: 'Attacks per telephone system' });
  await expect(part.getByRole('alert')).toContainText('This host does not answer.');
  await expect(page.getByRole('table', { name: 'Latest attacks' })).toBeVisible();
  await loaded(page);
  await page.unroute('**/api/v1/stats/endpoints*');
  await part.getByRole('button', { name: 'Try again' }).click();
  await expect(part.getByRole('listitem').first()).toBeVisible();
});

test(
  'the number of blocked addresses links to their list, and the new heading has the focus',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/dashboard');
    await loaded(page);
    await page.getByRole('link', { name: /^All / }).click();
    await expect(page).toHaveURL(/\/blocks$/);
    await expect(page.getByRole('heading', { name: 'Active blocks' })).toBeFocused();
    await expect(page).toHaveTitle('Active blocks · Palisade');
    await page.goBack();
    await expect(page.getByRole('heading', { name: 'Dashboard' })).toBeFocused();
  },
);

test('the chosen theme is applied before the first paint of the next visit', EXTRA, async ({ watch }) => {
  const page = await watch.open('/', { colorScheme: 'light' });
  await page.getByRole('button', { name: /^Account/ }).click();
  await page.getByRole('radio', { name: 'Dark' }).check();
  const paper = page.locator('html');
  const dark = await paper.evaluate((html) => getComputedStyle(html).backgroundColor);
  // No part of this visit must fail with the scripts of the next.
  await loaded(page);
  await page.route('**/assets/*.js', (route) => route.abort());
  watch.expectError(/Failed to load resource/);
  await page.reload({ waitUntil: 'commit' });
  await expect(paper).toHaveCSS('background-color', dark);
});

test('an unknown page says so and links to the overview', async ({ watch }) => {
  const page = await watch.open('/no/such.page');
  await expect(page.getByRole('heading', { name: 'There is no such page' })).toBeVisible();
  await page.getByRole('link', { name: 'To the overview' }).click();
  await expect(page.getByRole('heading', { name: 'Overview' })).toBeVisible();
});
