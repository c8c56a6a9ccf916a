import type { Page } from '@playwright/test';
import { read, write } from '../../support/api.ts';
import { checkLooks } from '../../support/looks.ts';
import { aGap, withReadiness } from '../../support/readiness.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, test } from '../../support/test.ts';

/** The answer of a host with two devices, since a test's host has no real ones. */
const FOUND = {
  caller: '192.0.2.78',
  caller_spared: false,
  devices: [
    { name: 'eth0', addresses: ['192.0.2.1'], watched: true, seen_on: [] },
    { name: 'vmbr0', addresses: [], watched: false, seen_on: [] },
  ],
  listeners: [{ port: 5060, protocol: 'udp', program: 'asterisk' }],
};

const next = (page: Page) => page.getByRole('button', { name: 'Continue' }).click();

test('the first run asks in short steps, and applies the answers', async ({ watch }) => {
  const page = await watch.open('about:blank');
  await page.route('**/api/v1/setup', (route) => route.fulfill({ json: FOUND }));
  await page.goto('/setup');
  await expect(page.getByText('asterisk')).toBeVisible();
  await next(page);
  await expect(page.getByText('devices = ["eth0", "vmbr0"]')).toBeVisible();
  await next(page);
  const networks = page.getByLabel('Your own networks');
  await networks.fill('office');
  await next(page);
  await expect(networks).toBeFocused();
  await networks.fill('192.0.2.77');
  await next(page);
  await expect(page).toHaveURL(/step=mode/);
  await page.goBack();
  await expect(networks).toHaveValue('192.0.2.77');
  await page.goForward();
  await next(page);
  await expect(page.getByText('192.0.2.78, 192.0.2.77')).toBeVisible();
  await checkLooks(page, 'setup-summary');

  await page.getByRole('button', { name: 'Apply' }).click();
  const skip = () => page.getByRole('button', { name: 'Skip this step' }).click();
  const pools = page.getByRole('group', { name: /^Pools of/ }).first();
  await expect(pools).toContainText(/not set up yet.*Its engine service, which needs root, does not run\./s);
  await expect(pools.getByRole('code')).toContainText('palisade setup');
  await checkLooks(page, 'setup-storage');
  await skip();
  await expect(page.getByRole('form', { name: 'Mail server' })).toBeVisible();
  await skip();
  await expect(page.getByText('Backups need a host with a pool.')).toBeVisible();
  await skip();
  await expect(
    page.getByText(/loses the other hosts for 15 seconds.*a bond over two switches/s),
  ).toBeVisible();
  await expect(page.getByRole('group', { name: 'Defaults' })).toContainText(
    /done.*every 5 minutes, automatic failover/s,
  );
  await expect(page.getByRole('group', { name: 'A replica on another host' })).toContainText(
    'not set up yet',
  );
  await checkLooks(page, 'setup-copies');
  await skip();
  await expect(page.getByRole('heading', { name: 'Not all set: 1 gap remains' })).toBeVisible();
  await expect(page.getByRole('list', { name: 'Gaps' })).toContainText('Alerts reach nobody.');
  await checkLooks(page, 'setup-gaps');
  // Other browsers offer the first run until the settings have a version beyond a new cluster's
  // own.
  expect((await read(page, '/settings/firewall')).version).toBeGreaterThan(1);
  await expect(page.getByRole('link', { name: 'Test the protection' })).toBeVisible();
  await write(page, 'POST', '/lists/allow/remove', {
    items: [{ network: '192.0.2.77' }, { network: '192.0.2.78' }],
  });
  await page.getByRole('link', { name: 'To the overview' }).click();
  await expect(page.getByRole('heading', { name: 'Overview' })).toBeVisible();
});

test(
  'the step for mail is done only when alerts reach a person, and then all is set',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('about:blank');
    const alerts = {
      ok: false,
      addresses: [] as string[],
      has_mail_server: true,
      mail_accepted_at: null,
      has_webhook: false,
      webhook_accepted_at: null,
      waiting: 0,
    };
    const answer = { ok: false, alerts, gaps: [aGap('no_recipient', [])] };
    await withReadiness(page, answer);
    await page.route('**/api/v1/notifications', (route) => {
      if (route.request().method() !== 'PUT') return route.fallback();
      alerts.addresses = route.request().postDataJSON().recipients;
      return route.fulfill({ json: { log_index: 1 } });
    });
    await page.goto('/setup?step=mail');
    await page.getByLabel('E-mail address for alerts').fill('noc@example.com');
    await page.getByRole('button', { name: 'Add the recipient' }).click();
    await expect(page.getByRole('group', { name: 'Recipients' })).toContainText(
      'Alerts are mailed to noc@example.com.',
    );
    await expect(page.getByRole('button', { name: 'Skip this step' })).toBeVisible();
    await checkLooks(page, 'setup-mail');
    Object.assign(answer, { ok: true, gaps: [], alerts: { ...alerts, ok: true } });
    await expect(page.getByRole('button', { name: 'Continue' })).toBeVisible();
    await page.goto('/setup?step=done');
    await expect(page.getByRole('heading', { name: 'All set', exact: true })).toBeVisible();
  },
);

test('on a phone the first run fits, and one tap skips it', EXTRA, async ({ watch }) => {
  const page = await watch.open('about:blank', { viewport: { width: 390, height: 844 } });
  await page.route('**/api/v1/setup', (route) => route.fulfill({ json: FOUND }));
  await page.goto('/setup?step=devices');
  await expect(page.getByText('Step 2 of 9')).toBeVisible();
  expect(
    await page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth),
  ).toBe(0);
  await page.getByRole('link', { name: 'Skip, keep the settings' }).click();
  await expect(page.getByRole('heading', { name: 'Overview' })).toBeVisible();
});
