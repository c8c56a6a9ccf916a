/**
 * A customer from the provider's form to the removal. Runs last, because other tests count the
 * servers.
 */

import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { read, write } from '../support/api.ts';
import { checkLooks } from '../support/looks.ts';
import { EXTRA, RUNS_ALL } from '../support/share.ts';
import { expect, screenshot, test } from '../support/test.ts';

const OFFICE = '203.0.113.7';
const PASSWORD = 'four plain words here';
const TEMPLATE = process.env['PALISADE_TEMPLATE'] ?? 'registrar';
let link = '';

test.use({ actionTimeout: 60_000 });

/** The console as the customer's office reaches it. */
async function fromTheOffice(baseURL = '') {
  const server = createServer((near) => {
    const far = connect({ host: '127.0.0.1', port: Number(new URL(baseURL).port), localAddress: OFFICE });
    near
      .on('error', () => far.destroy())
      .pipe(far.on('error', () => near.destroy()))
      .pipe(near);
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('the provider adds a customer with a working telephone system in one form', async ({ watch }) => {
  const page = await watch.open('/customers');
  await page.getByRole('button', { name: 'New customer' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Name').fill('Dental Care');
  await dialog.getByLabel('E-mail of the first user').fill('mia@dental.example');
  await dialog.getByLabel('Telephone system').selectOption(TEMPLATE);
  await dialog.getByLabel('Network').selectOption('LAN');
  await expect(dialog).toContainText('As the cluster’s defaults say:');
  await checkLooks(page, 'new-customer');
  await dialog.getByRole('button', { name: 'Add', exact: true }).click();
  await expect(dialog.locator('code')).toContainText('10.77.0.');
  link = /\/set-password#\S+/.exec(await dialog.locator('code').innerText())?.[0] ?? '';
  await checkLooks(page, 'handover');
  await dialog.getByRole('button', { name: 'Done' }).click();
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Dental Care');
  // A host asks the template `registrar` only once it has spoken SIP.
  await expect
    .poll(() => read(page, '/vps/dental-care-pbx'))
    .toMatchObject({
      state: 'running',
      ...(TEMPLATE !== 'registrar' && { service: { state: 'answering' } }),
    });
  await expect(page.getByRole('table', { name: 'Servers' })).toContainText('dental-care-pbx');
  await expect(page.getByRole('table', { name: 'Users' })).toContainText('mia@dental.example');
  await page.getByRole('button', { name: 'Edit dental-care', exact: true }).click();
  await dialog.getByLabel('Contact').fill('Mia, +49 30 5550100');
  await dialog.getByLabel('Note').fill('<b>Closed</b> on Fridays');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await expect(page.getByRole('definition')).toHaveText(['Mia, +49 30 5550100', '<b>Closed</b> on Fridays']);
  await checkLooks(page, 'customer');
  await page.getByRole('link', { name: 'Usage' }).click();
  await expect(page.getByRole('table', { name: 'Usage' })).toContainText('dental-care-pbx');
  await checkLooks(page, 'customer-usage');
});

test('two clicks lead to a customer’s bad calls of today', async ({ watch }) => {
  const page = await watch.open('/', { timezoneId: 'Asia/Tokyo' });
  const response = page.waitForResponse(/\/api\/v1\/calls\?/);
  await page
    .getByRole('navigation', { name: 'Pages', exact: true })
    .getByRole('link', { name: 'Customers' })
    .click();
  await page.getByRole('link', { name: 'See today’s bad calls: Dental Care' }).click();
  const answer = await response;
  expect(answer.status()).toBe(200);
  expect(Object.fromEntries(new URL(answer.url()).searchParams)).toEqual({
    partition: 'dental-care',
    bad: 'true',
    since: expect.stringMatching(/T15:00:00.000Z$/),
  });
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Dental Care');
});

test('an office can be unblocked with one click, and an attacker only after a warning', async ({ watch }) => {
  const page = await watch.open('/customers/dental-care');
  const cause = { kind: 'attack', rule: 'bad-registrations', count: 10, victim: '10.77.0.9' };
  const block = { port: null, country: null, until: null, cause, outcome: 'blocked', can_unblock: true };
  for (const [offices, address] of [
    [true, OFFICE],
    [false, '192.0.2.66'],
  ])
    await page.route(new RegExp(`/blocks\\?offices=${offices}`), (route) =>
      route.fulfill({ json: { items: [{ ...block, address }], total: 1 } }),
    );
  await page.getByRole('link', { name: 'Protection', exact: true }).click();
  const offices = page.getByRole('region', { name: 'Your offices' });
  const attackers = page.getByRole('region', { name: 'Attackers' });
  await expect(offices).toContainText('check the passwords');
  await expect(offices.getByRole('button', { name: `Unblock ${OFFICE}` })).toBeVisible();
  await expect(attackers).toContainText('It tried 10 wrong passwords at 10.77.0.9.');
  await expect(attackers.getByRole('button', { name: 'Unblock' })).toBeHidden();
  await checkLooks(page, 'offices-and-attackers');
  await attackers.getByRole('cell').getByRole('button').click();
  await attackers.getByRole('button', { name: 'Unblock anyway' }).click();
  await expect(page.getByRole('dialog')).toContainText('can make calls at your cost');
});

test('the customer unblocks the office on a phone, for the own systems only', async ({ watch, baseURL }) => {
  watch.expectError(/status of 401/);
  const provider = await watch.open('/customers');
  await write(provider, 'POST', '/blocks', { address: OFFICE, seconds: 3600, confirm: true });
  const page = await watch.open(link, {
    baseURL: await fromTheOffice(baseURL),
    storageState: { cookies: [], origins: [] },
    viewport: { width: 390, height: 844 },
  });
  await page.getByLabel('New password').fill(PASSWORD);
  await page.getByLabel('Repeat the password').fill(PASSWORD);
  await page.keyboard.press('Enter');
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Servers');
  await expect(page.getByText(`Your address ${OFFICE} is blocked.`)).toBeVisible();
  await checkLooks(page, 'own-address-blocked');
  await page.getByRole('button', { name: `Unblock ${OFFICE}` }).click();
  await expect(page.getByText(`Your address ${OFFICE} is blocked.`)).toBeHidden();
  expect((await read(provider, `/ip/${OFFICE}`)).partitions).toMatchObject([
    { partition: 'dental-care', outcome: 'unblocked' },
  ]);
  expect((await read(provider, '/blocks')).items).toMatchObject([{ address: OFFICE }]);

  await page.getByRole('button', { name: 'Menu' }).click();
  const menu = page.getByRole('navigation', { name: 'Menu' }).getByRole('link');
  await expect(menu).toHaveText(['Servers', 'Calls', 'Protection', 'Backups', 'Account']);
  await screenshot(page, 'own-menu');
  await menu.filter({ hasText: 'Protection' }).click();
  await page.getByRole('button', { name: 'Deny addresses' }).click();
  await page.getByRole('textbox', { name: 'Addresses' }).fill('192.0.2.66');
  await page.getByRole('dialog').getByRole('button', { name: 'Add', exact: true }).click();
  await expect(page.getByRole('table', { name: 'Denylist' })).toContainText('192.0.2.66');
  await page.getByRole('button', { name: 'Choose countries' }).click();
  await page.getByLabel('Who reaches your systems').selectOption('allow');
  await page.getByLabel('Find a country').fill('Aus');
  await page.getByLabel('Austria').check();
  await screenshot(page, 'own-countries');
  await page.getByRole('dialog').getByRole('button', { name: 'Save' }).click();
  await expect(page.getByText('Only these countries: Austria.')).toBeVisible();
  await page.setViewportSize({ width: 1280, height: 900 });
  await checkLooks(page, 'own-protection');
  // No page of the menu makes a request that is refused.
  for (const path of RUNS_ALL
    ? [
        '/backups',
        '/users',
        '/roles',
        '/customers/dental-care',
        '/account/tokens',
        '/audit',
        '/account',
        '/servers/dental-care-pbx?part=attacks',
      ]
    : []) {
    await page.goto(path);
    await checkLooks(page, `own${path.replace(/\W+/g, '-')}`);
  }
  await page.goto('/servers/dental-care-pbx');
  await expect(page.getByRole('region', { name: 'Service' })).toContainText(
    /If host\d dies now, this server/,
  );
  await page.goto('/account');
  await page.getByLabel('Alerts about this customer’s servers').check();
  await expect.poll(() => read(page, '/me/notifications')).toMatchObject({ alerts: true });
  await page.goto('/servers');
  await page.getByRole('button', { name: 'More about Servers' }).click();
  await page.getByRole('button', { name: 'Create a server' }).click();
  await expect(page.getByRole('dialog').getByLabel('Network')).toHaveValue('LAN');
});

test('the provider suspends, resumes and removes the customer', EXTRA, async ({ watch }) => {
  watch.expectError(/status of 404/);
  const page = await watch.open('/users?partition=dental-care&add=partition-operator');
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('E-mail').fill('desk@dental.example');
  await dialog.getByRole('button', { name: 'Notifications' }).click();
  await dialog.getByLabel('The daily summary').check();
  await dialog.getByLabel('Alerts about this customer’s servers').check();
  await checkLooks(page, 'add-user-notifications');
  await dialog.getByRole('button', { name: 'Add', exact: true }).click();
  await dialog.getByRole('button', { name: 'Done' }).click();
  expect(await read(page, '/users/desk@dental.example/notifications')).toMatchObject({
    each_attack: false,
    daily_summary: true,
    alerts: true,
  });

  const state = async () => (await read(page, '/vps/dental-care-pbx')).state;
  await page.goto('/customers/dental-care');
  const menu = page.getByRole('button', { name: 'More about dental-care', exact: true });
  await menu.click();
  await page.getByRole('button', { name: 'Suspend' }).click();
  await dialog.getByLabel('Reason').fill('invoice 1042');
  await dialog.getByRole('button', { name: 'Suspend' }).click();
  await expect(page.getByText('Reason: invoice 1042')).toBeVisible();
  await expect.poll(state).toBe('stopped');
  await checkLooks(page, 'suspended');
  await page.getByRole('button', { name: 'Resume' }).click();
  await expect.poll(state).toBe('running');
  await menu.click();
  await page.getByRole('button', { name: 'Remove dental-care', exact: true }).click();
  await expect(dialog).toContainText('Servers: dental-care-pbx.');
  await dialog.getByRole('textbox').fill('dental-care');
  await checkLooks(page, 'remove-customer');
  await dialog.getByRole('button', { name: 'Remove' }).click();
  await expect(page.getByRole('table', { name: 'Customers' })).not.toContainText('Dental Care');
});
