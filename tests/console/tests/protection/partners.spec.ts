import { checkLooks } from '../../support/looks.ts';
import { openTab } from '../../support/menu.ts';
import { expect, rowOf, test } from '../../support/test.ts';

test('a partner is found, and removed after a question', async ({ watch }) => {
  const page = await watch.open('/blocks', { colorScheme: 'light', reducedMotion: 'reduce' });
  // Only a sensor can make a source known, so the test answers for the host.
  const since = new Date().toISOString();
  const until = new Date(Date.now() + 30 * 86_400_000).toISOString();
  const common = {
    customer: null,
    accounts: 0,
    shared_port: null,
    trunk: false,
    partner: false,
    removed_by: null,
    why: '',
    since,
    until,
  };
  const phones = {
    ...common,
    source: '198.51.100.90',
    system: '192.0.2.10',
    system_name: 'Reception',
    accounts: 8,
    shared_port: 5060,
  };
  let carrier: object = { ...phones, source: '198.51.100.91', accounts: 0, shared_port: null, partner: true };
  await page.route('**/api/v1/partners?*', (route) => {
    const items = route.request().url().includes('q=198.51.100.91') ? [carrier] : [phones, carrier];
    return route.fulfill({ json: { items, total: items.length, as_of: 1, now: since } });
  });
  await page.route('**/api/v1/partners/198.51.100.91', (route) => {
    carrier = { ...common, source: '198.51.100.91', system: null, system_name: null, removed_by: 'ada' };
    return route.fulfill({ json: { log_index: 1 } });
  });

  await openTab(page, 'Attacks', 'Known sources');
  await expect(rowOf(page, '198.51.100.90')).toContainText(
    '8 or more accounts work from it, several from port 5060',
  );
  await checkLooks(page, 'partners');
  await page.getByPlaceholder('Address, telephone system or customer').fill('198.51.100.91');
  await expect(rowOf(page, '198.51.100.90')).toBeHidden();
  await page.getByRole('button', { name: 'Remove 198.51.100.91 from the known sources' }).click();
  await page.getByRole('button', { name: 'Remove', exact: true }).click();
  await expect(rowOf(page, '198.51.100.91')).toContainText('Removed by ada');
});
