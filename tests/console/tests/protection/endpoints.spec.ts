import { write } from '../../support/api.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, holdUndo, screenshot, rowOf, test } from '../../support/test.ts';

test('a telephone system gets a name and a customer, and both can be changed back', async ({ watch }) => {
  const page = await watch.open('/settings/endpoints?q=198.51.100.80');
  await page.getByRole('button', { name: 'Name a telephone system' }).click();
  const dialog = page.getByRole('dialog', { name: 'Name a telephone system' });
  await dialog.getByLabel('Address or network').fill('198.51.100.80');
  await dialog.getByLabel('Name').fill('Reception');
  await dialog.getByLabel('Customer').fill('Test Hotels');
  await dialog.getByRole('button', { name: 'Save' }).click();
  const row = rowOf(page, '198.51.100.80');
  await expect(row).toContainText('Test Hotels');
  await row.getByRole('button', { name: 'Rename Reception' }).click();
  await page.getByRole('dialog').getByLabel('Name').fill('Front desk');
  await page.getByRole('dialog').getByRole('button', { name: 'Save' }).click();
  const undo = await holdUndo(page, 'is called Front desk');
  await expect(row).toContainText('Front desk');
  await undo.click();
  await expect(row).toContainText('Reception');
  await screenshot(page, 'endpoints');
  await row.getByRole('button', { name: 'Remove the name Reception' }).click();
  await expect(row).toBeHidden();
});

test('an attacked system without a name is named by typing it', EXTRA, async ({ watch }) => {
  const page = await watch.open('/settings/endpoints');
  const name = page.getByRole('textbox', { name: /^Name of / }).first();
  const address = (await name.getAttribute('aria-label'))?.replace('Name of ', '') ?? '';
  await name.fill('Under attack');
  await name.press('Enter');
  const undo = await holdUndo(page, 'is called Under attack');
  await expect(page.getByRole('listitem').filter({ hasText: address }).first()).toContainText('Under attack');
  await undo.click();
  await expect(page.getByRole('textbox', { name: `Name of ${address}` })).toBeVisible();
});

test('a system beyond the first page is counted, listed and found', EXTRA, async ({ watch }) => {
  const page = await watch.open('/settings/endpoints?q=branch');
  const numbers = Array.from({ length: 51 }, (_, index) => 100 + index);
  for (const n of numbers)
    await write(page, 'PUT', `/endpoints/198.51.100.${n}`, { name: `Branch ${n}`, customer: '' });
  await expect(page.getByText('51 names')).toBeVisible();
  await page.getByRole('button', { name: 'Next' }).click();
  await expect(page.getByRole('rowheader')).toHaveText(['Branch 150']);
  await page.goto('/settings/endpoints?q=Branch+150');
  await expect(page.getByRole('rowheader')).toHaveText(['Branch 150']);
  for (const n of numbers) await write(page, 'DELETE', `/endpoints/198.51.100.${n}`, {});
});
