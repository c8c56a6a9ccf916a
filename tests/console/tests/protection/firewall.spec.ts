import type { Page } from '@playwright/test';
import { forward, read, write } from '../../support/api.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, screenshot, test, undo } from '../../support/test.ts';

const SETTINGS = '/settings/firewall';

const threshold = (page: Page) => page.getByLabel('Blocks before a permanent one');
const bar = (page: Page) => page.getByRole('region', { name: 'Unsaved changes' });
const save = (page: Page) => bar(page).getByRole('button', { name: 'Save' }).click();

interface Settings {
  version: number;
  feed_quorum: number;
  block_threshold: number;
}

const settings = (page: Page): Promise<Settings> => read(page, SETTINGS);

/** Saves a change as another user would. */
async function change(page: Page, part: Partial<Settings>): Promise<void> {
  const now = await settings(page);
  await write(page, 'PUT', SETTINGS, { ...now, ...part }, { 'if-match': `"${now.version}"` });
}

test('a change is told in words, saved and undone', async ({ watch }) => {
  const page = await watch.open(SETTINGS);
  const before = await threshold(page).inputValue();
  await threshold(page).fill('29');
  await expect(bar(page)).toContainText(`Blocks before a permanent one: 29 instead of ${before}`);
  await save(page);
  await expect(page.getByText('Saved. It applies on all hosts.')).toBeVisible();
  await expect(bar(page)).toBeHidden();
  await undo(page, 'Saved.');
  await expect(threshold(page)).toHaveValue(before);
});

test('changes survive a reload, and a wrong value says what is right', EXTRA, async ({ watch }) => {
  const page = await watch.open(SETTINGS);
  await threshold(page).fill('28');
  await page.reload();
  await expect(threshold(page)).toHaveValue('28');
  const ports = page.getByLabel('SIP ports');
  await ports.fill('5060, 70000');
  await expect(page.getByText('Write ports from 1 to 65535 or ranges')).toBeVisible();
  await page.getByRole('link', { name: 'Rules', exact: true }).click();
  await save(page);
  await expect(ports).toBeFocused();
  await bar(page).getByRole('button', { name: 'Discard' }).click();
  await expect(ports).toHaveValue(/^\d+/);
  await expect(page.getByText('Write ports from 1 to 65535 or ranges')).toBeHidden();
  await expect(bar(page)).toBeHidden();
});

test('if someone else saves first, the own changes go on top', EXTRA, async ({ watch }) => {
  const page = await watch.open(SETTINGS);
  const before = await settings(page);
  await threshold(page).fill('27');
  await change(page, { feed_quorum: 15 });
  await expect(bar(page)).toContainText('Someone else has changed this meanwhile:');
  await expect(bar(page)).toContainText(`Feeds that must agree: 15 instead of ${before.feed_quorum}`);
  await screenshot(page, 'settings-changed-meanwhile');
  await save(page);
  await expect(bar(page)).toBeHidden();
  expect(await settings(page)).toMatchObject({ feed_quorum: 15, block_threshold: 27 });
  await change(page, { feed_quorum: before.feed_quorum, block_threshold: before.block_threshold });
  await expect(threshold(page)).toHaveValue(String(before.block_threshold));
});

test('the preview says which addresses changed rules would have blocked', async ({ watch }) => {
  const page = await watch.open(`${SETTINGS}?part=rules`);
  await page
    .getByRole('group', { name: 'failed authentications', exact: true })
    .getByRole('radio', { name: 'Off' })
    .check();
  await expect(bar(page)).toContainText('Rule “failed authentications”: Off instead of Enforced');
  await bar(page).getByRole('link', { name: 'Preview' }).click();
  await expect(page.getByText('Last 24 hours with these settings:')).toBeVisible();
  await page.getByLabel('Look back').selectOption('Last 7 days');
  await expect(page).toHaveURL(/part=preview&back=7d/);
  await expect(page.getByText('Last 7 days with these settings:')).toBeVisible();
  await screenshot(page, 'settings-preview');
});

test('countries that would lock the user out are tried for two minutes', async ({ watch }) => {
  watch.expectError(/status of 409/);
  const page = await watch.open(`${SETTINGS}?part=countries`);
  let tried = false;
  // The addresses of a test have no country, so the test answers as a host that knows the user's.
  await page.route('**/api/v1/settings/firewall**', async (route) => {
    const request = route.request();
    if (request.method() === 'GET') {
      const response = await forward(route);
      const settings = await response.json();
      const geo = {
        ...settings.geo,
        confirm_until: tried ? new Date(Date.now() + 100_000).toISOString() : null,
      };
      return route.fulfill({ response, json: { ...settings, geo } });
    }
    expect(request.postDataJSON().geo).toEqual({ enabled: true, policy: 'deny', countries: ['PL'] });
    tried = request.url().endsWith('?confirm=true');
    if (tried) return route.fulfill({ json: { version: 0, log_index: 0 } });
    return route.fulfill({
      status: 409,
      json: { code: 'would_lock_out', detail: '', address: '192.0.2.1', sessions: 0, registered_sources: 3 },
    });
  });
  await page.getByRole('radio', { name: 'Block some' }).check();
  await page.getByLabel('Countries to block').fill('pola');
  await page.keyboard.press('Enter');
  await expect(bar(page)).toContainText('Countries: Poland blocked');
  await save(page);
  const question = page.getByRole('dialog', { name: 'This could lock you out' });
  await expect(question).toContainText('3 phones and carriers');
  await question.getByRole('button', { name: 'Try for two minutes' }).click();
  const trial = page.getByRole('region', { name: 'These countries are on trial.' });
  await expect(trial).toContainText(/return in 1 min \d+ s/);
  await expect(trial.getByRole('button', { name: 'Keep' })).toBeVisible();
  await screenshot(page, 'settings-trial');
});

test('a country database is uploaded, and asked about if many addresses change', EXTRA, async ({ watch }) => {
  watch.expectError(/status of 409/);
  const page = await watch.open(`${SETTINGS}?part=countries`);
  const sent: string[] = [];
  await page.route('**/api/v1/geo/database**', (route) => {
    const request = route.request();
    sent.push(`${new URL(request.url()).search} ${request.headers()['content-type']} ${request.postData()}`);
    if (sent.length > 1) return route.fulfill({ json: {} });
    return route.fulfill({
      status: 409,
      json: { code: 'countries_change', detail: '31 % of addresses would change' },
    });
  });
  await page
    .getByLabel('Country database, an .mmdb file')
    .setInputFiles({ name: 'new.mmdb', mimeType: '', buffer: Buffer.from('data') });
  await page.getByRole('dialog').getByRole('button', { name: 'Use it anyway' }).click();
  await expect(page.getByText('The new country database is in use.')).toBeVisible();
  expect(sent).toEqual([' application/octet-stream data', '?confirm=true application/octet-stream data']);
  await expect(page.getByRole('link', { name: 'IP Geolocation by DB-IP' }).first()).toBeVisible();
});
