import { withAlert } from '../../support/alerts.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, screenshot, test } from '../../support/test.ts';

const times = {
  issued_at: '2030-01-01T00:00:00Z',
  applied_at: '2030-01-01T00:00:00Z',
  expires_at: '2030-10-11T23:59:59Z',
  grace_until: '2030-10-25T23:59:59Z',
};
const license = {
  key: 'D14D7D0E',
  customer: '<b>Example</b>',
  authority: '00',
  host_limit: 4,
  state: 'expiring',
  by: 'ana',
  ...times,
};

test('the settings say that a cluster needs no licence', EXTRA, async ({ watch }) => {
  const page = await watch.open('/settings/license');
  await expect(page.getByRole('region', { name: 'Licence' })).toContainText(
    'No licence: the cluster needs none',
  );
});

test(
  'a licence that ends soon needs attention, and the hosts show its date and limit',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/hosts');
    await page.route('**/api/v1/license*', (route) => route.fulfill({ json: { license, hosts: 3 } }));
    await withAlert(page, 'license', 'the licence expires on 2030-10-11');
    await page.goto('/');
    const need = page
      .getByRole('region', { name: 'Needs attention' })
      .locator('li', { hasText: 'The licence needs renewing' });
    await expect(need.locator('a')).toHaveAttribute('href', '/settings/license');
    await page.goto('/hosts');
    await expect(page.getByRole('status').getByText(/^The licence expires on .*11.*2030/)).toBeVisible();
    await expect(page.getByRole('region', { name: 'Licence' }).getByRole('definition')).toHaveText([
      /11.*2030/,
      '4 (3 in use)',
      'D14D7D0E <b>Example</b>',
    ]);
    await screenshot(page, 'license');
    await page.route('**/api/v1/license/fetch', (route) =>
      route.fulfill({ json: { license, hosts: 3, changed: false } }),
    );
    await page.getByRole('button', { name: 'Fetch a renewed licence' }).click();
    await expect(page.getByText('The licence server has no newer licence.')).toBeVisible();
  },
);
