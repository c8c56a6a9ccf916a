import { openTab } from '../support/menu.ts';
import { expect, loaded, test } from '../support/test.ts';
import { time, timeEveryPage } from './clicks.ts';

// It runs first, so that the host has read no past yet.
test('the first look at yesterday is drawn', async ({ watch }) => {
  const page = await watch.open('/events');
  await loaded(page);
  await time('yesterday', page.getByRole('link', { name: 'Yesterday at noon' }));
  await expect(page.getByRole('region', { name: 'You are looking at the past' })).toBeVisible();
  await expect(page.getByRole('heading', { name: 'Attacks per minute' })).toBeVisible();
});

test('every page is drawn', async ({ watch }) => {
  const page = await watch.open('/settings/license');
  const named = (name: string) =>
    page.locator('a, button, label').filter({ hasText: name, visible: true }).first();
  await loaded(page);
  await timeEveryPage(page, { 'Audit log': 'audit_log' });
  await openTab(page, 'Attacks', 'Attack log');
  await loaded(page);
  await time('others', named('By customer'));
  await time('by_attacker', named('By attacker'));
  await time('address', page.locator('main a[href^="/ip/"]').first());
});
