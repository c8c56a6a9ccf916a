import type { Page } from '@playwright/test';
import { EXTRA } from '../../support/share.ts';
import { expect, holdUndo, screenshot, rowOf, test } from '../../support/test.ts';

/** Opens the form and types lines; the host has compared them when this returns. */
async function typeLines(page: Page, lines: string, effect: RegExp) {
  await page.getByRole('button', { name: 'Add', exact: true }).click();
  const dialog = page.getByRole('dialog', { name: /networks$/ });
  await dialog.getByLabel('Addresses or networks').fill(lines);
  await expect(dialog.getByRole('status')).toHaveText(effect);
  return dialog;
}

async function removeFound(page: Page): Promise<void> {
  await page.getByRole('checkbox', { name: 'Select all on this page' }).check();
  await page
    .getByRole('group', { name: /selected$/ })
    .getByRole('button', { name: 'Remove' })
    .click();
  await expect(page.getByText(/^Off the (deny|allow)list/)).toBeVisible();
}

test('pasted lines are denied, and the form says first which ones cannot be', async ({ watch }) => {
  const page = await watch.open('/deny?q=198.51.100.4');
  const dialog = await typeLines(
    page,
    '198.51.100.40 # noisy\n198.51.100.44/30\nnonsense\n127.0.0.1',
    /^2 new · 2 left out$/,
  );
  await expect(dialog.getByRole('list', { name: '2 left out' })).toContainText('Line 3');
  await expect(dialog).toContainText('5 addresses in all');
  await dialog.getByLabel('Ends').selectOption({ label: 'In 1 day' });
  await dialog.getByLabel('Note').fill('a test of the console');
  await screenshot(page, 'deny-form');
  await dialog.getByRole('button', { name: 'Deny', exact: true }).click();
  await expect(dialog).toBeHidden();
  await expect(rowOf(page, '198.51.100.40')).toContainText('noisy');
  await expect(rowOf(page, '198.51.100.44/30')).toContainText('a test of the console');
  await expect(rowOf(page, '198.51.100.44/30')).toContainText(/23 h 59 min|1 d/);
  await screenshot(page, 'denylist');
  await removeFound(page);
});

test('an entry can be changed and removed, and each can be undone', EXTRA, async ({ watch }) => {
  const page = await watch.open('/deny?q=198.51.100.50');
  const dialog = await typeLines(page, '198.51.100.50 # before', /^1 new$/);
  await dialog.getByRole('button', { name: 'Deny', exact: true }).click();
  const row = rowOf(page, '198.51.100.50');
  await row.getByRole('button', { name: 'Change 198.51.100.50' }).click();
  const change = page.getByRole('dialog', { name: 'Change 198.51.100.50' });
  await change.getByLabel('Note').fill('after');
  await change.getByRole('button', { name: 'Save' }).click();
  await expect(change).toBeHidden();
  const undoChange = await holdUndo(page, 'On the denylist');
  await expect(row).toContainText('after');
  await undoChange.click();
  await expect(row).toContainText('before');
  // The stream can overtake the answer, whose message would replace that of the removal.
  await expect(page.getByText(/^On the denylist/)).toBeVisible();
  await row.getByRole('button', { name: 'Remove 198.51.100.50' }).click();
  const undoRemoval = await holdUndo(page, 'Off the denylist');
  await expect(row).toContainText('removed');
  await undoRemoval.click();
  await expect(row).toContainText('no end');
  await row.getByRole('button', { name: 'Remove 198.51.100.50' }).click();
  await expect(row).toContainText('removed');
});

test('an entry says which one of the other list decides instead', EXTRA, async ({ watch }) => {
  const allowlist = await watch.open('/allow?q=198.51.100.56');
  const allowing = await typeLines(allowlist, '198.51.100.56', /^1 new$/);
  await allowing.getByRole('button', { name: 'Always allow' }).click();
  await expect(rowOf(allowlist, '198.51.100.56')).toBeVisible();
  const denylist = await watch.open('/deny?q=198.51.100.56');
  const denying = await typeLines(denylist, '198.51.100.56/31', /^1 new$/);
  await denying.getByRole('button', { name: 'Deny', exact: true }).click();
  const shadow = rowOf(denylist, '198.51.100.56/31').getByRole('link', {
    name: '198.51.100.56',
    exact: true,
  });
  await expect(shadow).toHaveAttribute('href', '/allow?q=198.51.100.56');
  await removeFound(denylist);
  await removeFound(allowlist);
});

test('a file is compared with the list before it is imported', async ({ watch }) => {
  const page = await watch.open('/deny?q=198.51.100.6');
  await page.getByRole('button', { name: 'Import a file' }).click();
  const dialog = page.getByRole('dialog', { name: 'Import networks to deny' });
  const buffer = Buffer.from(
    'network,expires,note\n198.51.100.60,,one\n198.51.100.61,,two\n198.51.100.61,,again\n',
  );
  await dialog.getByLabel('File').setInputFiles({ name: 'bad.csv', mimeType: 'text/csv', buffer });
  await expect(dialog.getByRole('status')).toHaveText('2 new · 1 left out');
  await expect(dialog).toContainText('Read as CSV');
  await screenshot(page, 'import');
  await dialog.getByRole('button', { name: 'Import 2 entries' }).click();
  await expect(rowOf(page, '198.51.100.61')).toContainText('two');
  await removeFound(page);
});

test('a file with a private network asks before it counts that', EXTRA, async ({ watch }) => {
  const page = await watch.open('/deny');
  await page.getByRole('button', { name: 'Import a file' }).click();
  const dialog = page.getByRole('dialog', { name: 'Import networks to deny' });
  const choose = (text: string) =>
    dialog
      .getByLabel('File')
      .setInputFiles({ name: 'bans', mimeType: 'text/plain', buffer: Buffer.from(text) });
  await choose('the list follows tomorrow\n');
  await expect(dialog).toContainText('the file has no IP address');
  await choose('add one 198.51.100.62\nadd one 192.168.200.0/24\n');
  await expect(dialog.getByRole('status')).toHaveText('1 new · 1 left out');
  await dialog.getByLabel('Also import private networks').check();
  await expect(dialog.getByRole('status')).toHaveText('2 new');
});

test('denying your own address is asked about first', EXTRA, async ({ watch }) => {
  watch.expectError(/status of 409/);
  const page = await watch.open('/deny?q=198.51.100.70');
  // A client on loopback cannot lock itself out, so the first response is made here.
  await page.route('**/api/v1/lists/deny', async (route) => {
    if (route.request().method() !== 'POST' || route.request().postDataJSON().confirm === true)
      return route.continue();
    const body = JSON.stringify({
      status: 409,
      code: 'would_lock_out',
      title: 'Conflict',
      detail: 'you are connected from 198.51.100.70',
    });
    return route.fulfill({ status: 409, contentType: 'application/problem+json', body });
  });
  const dialog = await typeLines(page, '198.51.100.70', /^1 new$/);
  await dialog.getByRole('button', { name: 'Deny', exact: true }).click();
  const question = page.getByRole('dialog', { name: 'This could lock you out' });
  await expect(question).toContainText('198.51.100.70');
  await question.getByRole('button', { name: 'Do it anyway' }).click();
  await expect(rowOf(page, '198.51.100.70')).toBeVisible();
  await removeFound(page);
});

test('Reset takes all filters off each list, and keeps its number of rows', EXTRA, async ({ watch }) => {
  for (const view of ['/blocks?type=REGISTER', '/deny?sort=network', '/allow?page=2', '/attacks?range=7d']) {
    const page = await watch.open(`${view}&q=198.51&per=100`);
    await page.getByRole('button', { name: 'Reset' }).click();
    await expect(page).toHaveURL(/\/\w+\?per=100$/);
    await expect(page.getByRole('searchbox')).toHaveValue('');
    await expect(page.getByRole('button', { name: 'Reset' })).toBeVisible();
  }
});
