import { ATTACKER, ENFORCING } from '../../support/environment.ts';
import { EXTRA } from '../../support/share.ts';
import { blockByHand, expect, holdUndo, loaded, screenshot, rowOf, test } from '../../support/test.ts';

test('the page of an attacker says why it is blocked, where, and what happened', async ({ watch }) => {
  test.skip(ATTACKER === undefined, 'needs an address that attacked');
  const page = await watch.open(`/ip/${ATTACKER}`, { timezoneId: 'Asia/Tokyo' });
  await expect(page.getByRole('heading', { name: /^Blocked .*for another \d+/ })).toBeVisible();
  await expect(page.getByRole('list', { name: 'Where it is enforced' }).getByText('drops it')).toHaveCount(
    ENFORCING,
  );
  await expect(page.getByRole('table', { name: 'Latest attacks' }).getByRole('row').nth(1)).toBeVisible();
  await screenshot(page, 'address');
  await loaded(page);
  await expect(page.getByRole('main')).not.toContainText('UTC');
  const entry = page.getByRole('link', { name: 'The console then' }).last();
  await entry.click();
  await expect(page).toHaveURL(/at=\d+/);
  await expect(page.getByRole('region', { name: 'You are looking at the past' })).toBeVisible();
  await expect(page.getByRole('button', { name: 'Always allow' })).toHaveAttribute('aria-disabled', 'true');
});

test('a blocked customer is let in for good with three clicks', async ({ watch }) => {
  const page = await watch.open('/blocks?q=198.51.100.27');
  await blockByHand(page, '198.51.100.27');
  await rowOf(page, '198.51.100.27').getByRole('link', { name: '198.51.100.27' }).click();
  await page.getByRole('button', { name: 'Always allow' }).click();
  const undo = await holdUndo(page, '198.51.100.27 is on the allowlist');
  await expect(page.getByRole('heading', { name: 'Always allowed' })).toBeVisible();
  await expect(page.getByRole('button', { name: 'Always allowed' })).toHaveAttribute('aria-disabled', 'true');
  await undo.click();
  await expect(page.getByRole('heading', { name: /^Blocked for another 59 min/ })).toBeVisible();
  await page.getByRole('button', { name: 'Unblock', exact: true }).click();
  await expect(page.getByRole('heading', { name: 'Not blocked' })).toBeVisible();
});

test('the page follows what others do with the address', EXTRA, async ({ watch }) => {
  const reader = await watch.open('/ip/198.51.100.46');
  await expect(reader.getByRole('heading', { name: 'Not blocked' })).toBeVisible();
  const actor = await watch.open('/blocks?q=198.51.100.46');
  await blockByHand(actor, '198.51.100.46');
  await expect(reader.getByRole('heading', { name: /^Blocked for another/ })).toBeVisible();
  await rowOf(actor, '198.51.100.46')
    .getByRole('button', { name: /^Unblock/ })
    .click();
  await expect(reader.getByRole('heading', { name: 'Not blocked' })).toBeVisible();
});

test('an unknown address and a mistyped one are explained', EXTRA, async ({ watch }) => {
  const page = await watch.open('/ip/2001:db8::5');
  await expect(page.getByText('Nothing is known of this address')).toBeVisible();
  await page.goto('/ip/203.0.113.999');
  await expect(page.getByRole('heading', { name: '“203.0.113.999” is not an IP address' })).toBeVisible();
  await expect(page.getByText('One looks like 203.0.113.9 or 2001:db8::1.')).toBeVisible();
});
