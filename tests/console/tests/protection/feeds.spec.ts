import type { Page } from '@playwright/test';
import { get } from '../../support/api.ts';
import { openTab } from '../../support/menu.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, holdUndo, screenshot, rowOf, test } from '../../support/test.ts';

interface Feed {
  name: string;
  url: string;
  lasts_seconds: number;
  mode: string;
}

/** Answers for the host, which would fetch the lists from other machines. */
async function answerFeeds(page: Page, feeds: Feed[]): Promise<void> {
  const at = new Date().toISOString();
  const file = { entries: 1284, left_out: 2, at, until: at, holds: true };
  const failure = { since: at, reason: 'the server answered 503' };
  await page.route(/\/api\/v1\/feeds(\/|$)/, async (route) => {
    const request = route.request();
    const draft = request.method() === 'POST' ? (request.postDataJSON() as Feed | null) : null;
    const name = draft?.name ?? request.url().split('/').at(-1);
    if (request.method() !== 'GET')
      feeds = [...feeds.filter((feed) => feed.name !== name), ...(draft === null ? [] : [draft])];
    const items = feeds.map((feed) => ({ ...feed, by: 'ana', file, failure }));
    const answer =
      request.method() === 'GET' ? { items, total: items.length, as_of: 1, now: at } : { log_index: 1 };
    await route.fulfill({ json: answer });
  });
}

test('a feed is subscribed to, changed and left, and each can be undone', async ({ watch }) => {
  const page = await watch.open('/');
  await answerFeeds(page, []);
  await openTab(page, 'Attacks', 'Feeds');
  await page.getByRole('button', { name: 'Subscribe' }).click();
  const dialog = page.getByRole('dialog', { name: 'Subscribe to a feed' });
  await dialog.getByLabel('Name').fill('drop');
  await dialog.getByLabel('Address of the list').fill('https://feeds.example/drop.txt');
  await dialog.getByRole('button', { name: 'Subscribe' }).click();
  const row = rowOf(page, 'drop');
  await expect(row).toContainText('1,284 entries');
  await expect(row).toContainText('the server answered 503.');
  await screenshot(page, 'feeds');
  await row.getByRole('combobox', { name: 'Mode of drop' }).selectOption({ label: 'Only observe' });
  await expect(page.getByText('drop is changed.')).toBeVisible();
  await row.getByRole('button', { name: 'Unsubscribe from drop' }).click();
  const undo = await holdUndo(page, 'drop is not followed any more');
  await expect(row).toBeHidden();
  await undo.click();
  await expect(row.getByRole('combobox', { name: 'Mode of drop' })).toHaveValue('observe');
});

test('the page shows where others can read what this cluster blocks', EXTRA, async ({ watch }) => {
  const page = await watch.open('/settings/feeds');
  const list = page.getByRole('link', { name: 'Open the list' });
  const answer = await get(page.request, (await list.getAttribute('href')) ?? '');
  expect(answer.headers()['content-type']).toContain('text/plain');
});
