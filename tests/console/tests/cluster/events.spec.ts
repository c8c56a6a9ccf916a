import { read } from '../../support/api.ts';
import { openTab } from '../../support/menu.ts';
import { EXTRA } from '../../support/share.ts';
import { blockByHand, expect, findBlock, loaded, screenshot, test } from '../../support/test.ts';

test('the log is a list of sentences, filtered by the address bar', async ({ watch }) => {
  const page = await watch.open('/events');
  await expect(page.getByRole('row').nth(1)).toContainText(/\w+ .*\./);
  await page.getByRole('combobox', { name: 'What' }).selectOption('Hosts');
  await expect(page).toHaveURL(/kind=hosts/);
  await expect(page.getByText(/belongs to the cluster as number 1/)).toBeVisible();
  await page.getByRole('searchbox').fill('198.51.100.999');
  await expect(page.getByText(/is not a whole address or network yet/)).toBeVisible();
  await page.getByRole('searchbox').fill('198.51.100.200');
  await expect(page.getByText('Nothing matches.')).toBeVisible();
  await page.getByRole('link', { name: 'Clear filters' }).click();
  await expect(page).toHaveURL(/\/events$/);
});

test('a new entry is offered, opens to its fields, and has an administrator', EXTRA, async ({ watch }) => {
  const page = await watch.open('/events?source=198.51.100.31');
  // Earlier runs leave their entries in the log.
  await expect(page.getByText('Nothing matches.').or(page.getByRole('table'))).toBeVisible();
  const actor = await watch.open('/blocks');
  await blockByHand(actor, '198.51.100.31');
  await page.getByRole('button', { name: /^1 new since you opened this/ }).click();
  await page
    .getByRole('button', { name: /^Entry/ })
    .first()
    .click();
  await expect(page).toHaveURL(/open=\d+/);
  await expect(page.getByText('a test of the console', { exact: true })).toBeVisible();
  await screenshot(page, 'event');
  await (
    await findBlock(actor, '198.51.100.31')
  )
    .getByRole('button', { name: 'Unblock 198.51.100.31' })
    .click();
  await expect(page.getByRole('button', { name: /new since you opened this/ })).toBeVisible();
});

test('older entries are one page further', EXTRA, async ({ watch }) => {
  const page = await watch.open('/events?page=3');
  await expect(page.getByText('This is the first entry.')).toBeVisible();
  await page.getByRole('link', { name: 'Back to the newest' }).click();
  await expect(page).toHaveURL(/\/events$/);
});

test('an entry opens the whole console at its moment, and so does a date', EXTRA, async ({ watch }) => {
  const page = await watch.open('/events');
  await loaded(page);
  await page
    .getByRole('link', { name: /^The console after entry/ })
    .first()
    .click();
  await expect(page).toHaveURL(/\/dashboard\?at=\d+$/);
  await expect(page.getByRole('region', { name: 'You are looking at the past' })).toBeVisible();
  // Until the dashboard is loaded, the previous page stays, and its fields are then replaced.
  await expect(page.getByRole('heading', { name: 'Dashboard' })).toBeVisible();
  await loaded(page);
  await page.getByRole('link', { name: 'Back to now' }).click();
  await openTab(page, 'Activity', 'Events');
  const moment = page.getByLabel('Another moment');
  await moment.fill('2020-01-02T03:04');
  await expect(page.getByText(/^The log begins at/)).toBeVisible();
  // The field takes whole minutes, and on a quick machine the log began within this one.
  const [oldest] = (await read(page, '/log?sort=index&per=1')).items;
  await expect
    .poll(() => new Date().setSeconds(0, 0), { timeout: 75_000 })
    .toBeGreaterThan(Date.parse(oldest.at));
  const now = await page.evaluate(() =>
    new Date(Date.now() - new Date().getTimezoneOffset() * 60_000).toISOString().slice(0, 16),
  );
  await moment.fill(now);
  await page.getByRole('button', { name: 'Open the console then' }).click();
  await expect(page).toHaveURL(/\/dashboard\?at=2\d{3}-/);
});
