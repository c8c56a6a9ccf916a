/** A cluster gets its first users. Each test builds on those before it. */

import { readFileSync } from 'node:fs';
import type { BrowserContextOptions, Locator, Page } from '@playwright/test';
import { forward, get, write } from '../../support/api.ts';
import { codeOf } from '../../support/authenticator.ts';
import { checkLooks } from '../../support/looks.ts';
import { openEveryPage, openTab } from '../../support/menu.ts';
import { expect, loaded, screenshot, rowOf, test, type Watch } from '../../support/test.ts';

const SIGNED_OUT = { storageState: { cookies: [], origins: [] } };
const PASSWORD = 'seven herons on a wire';
const ANA = 'ana@example.com';
const BEN = 'ben@example.com';
const CLEO = 'cleo@example.com';
const DAN = 'dan@example.com';
const ADDRESS = '198.51.100.122';

/** The session of Ana, the administrator. */
let asAna: BrowserContextOptions = {};

test.describe.configure({ mode: 'serial' });

test('a one-time password leads to the first administrator, who signs in with the keyboard', async ({
  watch,
}) => {
  watch.expectError(/status of 401/);
  const page = await watch.open('/');
  await link(page, 'Add the first administrator').click();
  await fill(dialog(page), {
    'E-mail': ANA,
    'First name': 'Ana',
    'Last name': '<b>Marić</b>',
    'New password': PASSWORD,
    'Repeat the password': 'another',
  });
  await press(page, 'Add');
  await expect(page.getByRole('alert')).toHaveText('The two passwords differ.');
  await expect(page.getByLabel('Repeat the password')).toBeFocused();
  await checkLooks(page, 'user-form');
  await fill(page, { 'Repeat the password': PASSWORD });
  await press(page, 'Add');
  await expect(rowOf(page, ANA)).toContainText('Ana <b>Marić</b>');
  await expect(link(page, 'Add the first administrator')).toBeHidden();

  const ana = await watch.open('/account', SIGNED_OUT);
  await expect(ana.getByLabel('E-mail')).toBeFocused();
  await ana.keyboard.insertText(ANA);
  await ana.keyboard.press('Tab');
  await ana.keyboard.type('wrong\n');
  await expect(ana.getByRole('alert')).toHaveText('Wrong e-mail address or password.');
  await expect(button(ana, 'Sign in')).toBeEnabled();
  await ana.keyboard.insertText(PASSWORD);
  await ana.keyboard.press('Enter');
  await expect(heading(ana)).toHaveText('Your account');
  await checkLooks(ana, 'account');
  asAna = { storageState: await ana.context().storageState() };
});

test('a colleague is invited to one partition, and sees nothing outside it', async ({ watch }) => {
  const page = await watch.open('/customers', asAna);
  await press(page, 'New customer');
  await fill(page, { Name: 'acme' });
  await press(page, 'Add');
  await expect(rowOf(page, 'acme')).toBeVisible();
  await checkLooks(page, 'partitions');
  await press(page, 'More about acme');
  await link(page, 'Add a user to acme').click();
  await fill(dialog(page), { 'E-mail': BEN });
  await dialog(page).getByLabel('Role').selectOption('partition-admin');
  await press(page, 'Add');
  const invitation = await takeSecret(page, 'invitation');
  await expect(rowOf(page, BEN)).toContainText('invited');
  await checkLooks(page, 'users');

  await write(page, 'PATCH', '/partitions/acme', { display_name: 'City <b>Bank</b>' });
  await press(page, 'Search or jump to…');
  await dialog(page).getByRole('combobox').fill('city');
  await expect(dialog(page).getByRole('option').first()).toHaveText('City <b>Bank</b>Customer acme');
  // Enter waits for the host's answer.
  await dialog(page).getByRole('combobox').fill('ben@');
  await page.keyboard.press('Enter');
  await expect(heading(page)).toHaveText(BEN);

  watch.expectError(/status of 401/);
  const ben = await watch.open(invitation, SIGNED_OUT);
  await fill(ben, { 'New password': PASSWORD, 'Repeat the password': PASSWORD });
  await checkLooks(ben, 'set-password');
  await press(ben, 'Set the password');
  await expect(heading(ben)).toHaveText('Servers');
  await expect(ben.getByRole('navigation', { name: 'Pages', exact: true }).getByRole('link')).toHaveText([
    'Servers',
    'Calls',
    'Protection',
    'Backups',
    'Account',
  ]);
  await openTab(ben, 'Account', 'Users');
  await expect(rowOf(ben, BEN)).toContainText('acme');
  await expect(rowOf(ben, ANA)).toBeHidden();
  await screenshot(ben, 'partition-admin');
  await openEveryPage(ben);
  await expect(ben.getByText(/connecting/i)).toBeHidden();
  await ben.goto('/blocks');
  await expect(heading(ben)).toHaveText('Your role does not open this page');

  await ben.goto(invitation);
  await fill(ben, { 'New password': PASSWORD, 'Repeat the password': PASSWORD });
  await press(ben, 'Set the password');
  await expect(ben.getByRole('alert')).toContainText('used or expired');
});

test('a script gets a read-only token for a week, even if an answer is lost; ten is the limit', async ({
  watch,
  request,
}) => {
  watch.expectError(/ERR_FAILED|status of 409/);
  const page = await watch.open('/account/tokens', asAna);
  const ownTokens = page.getByRole('region', { name: 'Your tokens' });
  await expect(ownTokens).toContainText('0 of 10');
  await press(page, 'Create a token');
  await fill(page, { Name: 'monitoring', 'Only from these networks': '127.0.0.0/8, 10.0.0.0/8' });
  await page.getByLabel('Read-only').check();
  await page.getByLabel('Expires').selectOption({ label: 'after 7 days' });
  await screenshot(page, 'token-form');
  await page.route('**/me/tokens', (route) =>
    route.request().method() === 'POST' ? forward(route).then(() => route.abort()) : route.continue(),
  );
  await press(page, 'Create');
  await expect(page.getByRole('alert')).toHaveText('This host does not answer.');
  await page.unrouteAll({ behavior: 'wait' });
  await press(page, 'Create');
  await press(page, 'Revoke and create again');
  const headers = { authorization: `Bearer ${await takeSecret(page, 'token')}` };
  await expect(ownTokens).toContainText('1 of 10');
  const [token] = (await (await get(request, '/api/v1/me/tokens', headers)).json()).items;
  expect(token).toMatchObject({ name: 'monitoring', read_only: true, networks: { length: 2 } });
  expect((Date.parse(token.expires_at) - Date.parse(token.created_at)) / 86_400_000).toBeCloseTo(7);
  await checkLooks(page, 'tokens');

  for (let more = 2; more <= 10; more += 1)
    await write(page, 'POST', '/me/tokens', { name: `script ${more}` });
  await page.reload();
  await expect(ownTokens).toContainText('10 of 10');
  await expect(button(page, 'Create a token')).toBeDisabled();
  await press(ownTokens, 'Revoke monitoring');
  await press(dialog(page), 'Revoke');
  await expect(ownTokens).toContainText('9 of 10');
  expect((await get(request, '/api/v1/me', headers)).status()).toBe(401);
  await press(ownTokens, 'Revoke all');
  await dialog(page).getByRole('textbox').fill(ANA);
  await press(dialog(page), 'Revoke all');
  await expect(ownTokens).toContainText('No token is active.');
});

test('a viewer sees no Unblock, and no page asks for what the role lacks', async ({ watch }) => {
  const page = await watch.open('/account', asAna);
  await write(page, 'POST', '/users', { email: CLEO, role: 'viewer', password: PASSWORD });
  await write(page, 'POST', '/blocks', { address: ADDRESS, seconds: 3600 });
  const cleo = await openAs(watch, CLEO, `/blocks?q=${ADDRESS}`);
  await expect(rowOf(cleo, ADDRESS)).toBeVisible();
  await expect(cleo.getByRole('button', { name: /block/i })).toHaveCount(0);
  await screenshot(cleo, 'viewer');
  await link(cleo, ADDRESS).click();
  await expect(cleo.getByRole('heading', { name: /^Blocked/ })).toBeVisible();
  await expect(cleo.getByRole('button', { name: /block|allow|deny/i })).toHaveCount(0);
  await openEveryPage(cleo);
});

test('the page of an address leads to who unblocked it, and to an export', async ({ watch }) => {
  const page = await watch.open(`/ip/${ADDRESS}`, asAna);
  await page.getByRole('button', { name: /^Unblock/ }).click();
  await expect(page.getByText(`${ADDRESS} is unblocked.`)).toBeVisible();
  await link(page, 'Who changed it?').click();
  await rowOf(page, ANA).first().getByRole('button').click();
  await page.reload();
  await expect(page.getByText('address.unblock')).toBeVisible();
  await press(page, 'Export');
  const [file] = await Promise.all([page.waitForEvent('download'), press(page, 'Download')]);
  const exported = readFileSync(await file.path(), 'utf8');
  expect(exported.split('\n').find((line) => line.includes('address.unblock'))).toContain(ANA);
  expect(exported).not.toContain(BEN);

  await press(page, 'Change the retention');
  await fill(page, { Days: '30' });
  await press(page, 'Save');
  await expect(page.getByRole('alert')).toContainText('from 90 on');
  await fill(page, { Days: '365' });
  await press(page, 'Save');
  await expect(page.getByText('Records are kept for 365 days.')).toBeVisible();
});

test('a role can require a second factor, whose step names the e-mail address', async ({ watch }) => {
  const page = await watch.open('/roles', asAna);
  await press(page, 'Add a role');
  await fill(page, { Name: 'helpdesk' });
  for (const label of ['See attacks', 'Block and unblock', 'Requires a second factor'])
    await page.getByLabel(label).check();
  await screenshot(page, 'role-form');
  await press(page, 'Add');
  await expect(rowOf(page, 'helpdesk')).toContainText('Block and unblock addresses');
  await checkLooks(page, 'roles');
  await write(page, 'POST', '/users', {
    email: DAN,
    role: 'helpdesk',
    partitions: ['system'],
    password: PASSWORD,
  });

  watch.expectError(/status of 422/);
  const dan = await openAs(watch, DAN, '/blocks');
  await expect(dan.getByText('Your role requires a second factor.')).toBeVisible();
  await press(dan, 'Set up the second factor');
  const seed = await dialog(dan).locator('code').innerText();
  await checkLooks(dan, 'second-factor');
  await fill(dan, { 'Current password': 'not the password', 'Six digits from the app': codeOf(seed) });
  await press(dan, 'Turn on');
  await expect(dan.getByRole('alert')).toHaveText('That is not your current password.');
  await fill(dan, { 'Current password': PASSWORD, 'Six digits from the app': codeOf(seed) });
  await press(dan, 'Turn on');
  const [recovery = ''] = (await takeSecret(dan, 'recovery-codes')).split('\n');
  await link(dan, 'Overview').click();
  await expect(heading(dan)).toHaveText('Overview');
  await loaded(dan);
  await dan.goBack();

  await signInAgain(dan, DAN, PASSWORD);
  await expect(dan.getByText(`Enter the code for ${DAN}`)).toBeVisible();
  await checkLooks(dan, 'sign-in-code');
  await fill(dan, { Code: codeOf(seed, 1) });
  await press(dan, 'Change the password');
  await fill(dan, {
    'Current password': PASSWORD,
    'New password': `${PASSWORD}!`,
    'Repeat the password': `${PASSWORD}!`,
  });
  await press(dan, 'Save');
  await expect(dan.getByText('Your password is changed.')).toBeVisible();
  await signInAgain(dan, DAN, `${PASSWORD}!`);
  await press(dan, 'Use a recovery code');
  await fill(dan, { 'Recovery code': recovery });
  await press(dan, 'Sign in');
  await expect(dan.getByText('9 recovery codes are left.')).toBeVisible();

  await page.goto(`/users/${DAN}`);
  await press(page, 'Reset the second factor');
  await press(dialog(page), 'Reset the second factor');
  await expect(page.getByText('off', { exact: true })).toBeVisible();
});

test('rights are explained and changed, and all is taken back from a user who left', async ({
  watch,
  request,
}) => {
  const page = await watch.open('/users', asAna);
  const headers = {
    authorization: `Bearer ${(await write(page, 'POST', `/users/${CLEO}/tokens`, { name: 'reports' })).token}`,
  };
  const cleo = await openAs(watch, CLEO, '/account');
  await expect(heading(cleo)).toHaveText('Your account');
  await link(page, CLEO).click();
  await page.getByLabel('Action').selectOption('sip.block');
  await expect(page.getByText('Not allowed', { exact: true })).toBeVisible();
  await checkLooks(page, 'user');
  await press(page, 'Edit');
  await dialog(page).getByLabel('Role').selectOption('operator');
  await press(page, 'Save');
  await expect(page.getByText('Allowed', { exact: true })).toBeVisible();

  expect((await get(request, '/api/v1/me', headers)).status()).toBe(200);
  await press(page, 'Suspend');
  await press(dialog(page), 'Suspend');
  await expect(button(page, 'Activate')).toBeVisible();
  expect((await get(request, '/api/v1/me', headers)).status()).toBe(401);
  await press(page, 'Remove');
  await dialog(page).getByRole('textbox').fill(CLEO);
  await press(dialog(page), 'Remove');
  await expect(rowOf(page, ANA)).toBeVisible();
  await expect(rowOf(page, CLEO)).toBeHidden();

  await page.goto(`/audit?q=${CLEO}&user=${ANA}`);
  await page
    .getByRole('button', { name: /^Details of the record/ })
    .nth(1)
    .click();
  await expect(page.getByRole('table', { name: 'Changes' })).toContainText(/status\s*active\s*suspended/);
  await checkLooks(page, 'audit');
  await expect(cleo.getByText('Your session has ended.')).toBeVisible();
});

const heading = (page: Page) => page.getByRole('heading', { level: 1 });
const dialog = (page: Page) => page.getByRole('dialog');
const link = (page: Page, name: string) => page.getByRole('link', { name, exact: true });
const button = (within: Page | Locator, name: string) => within.getByRole('button', { name, exact: true });
const press = (within: Page | Locator, name: string) => button(within, name).click();

async function fill(within: Page | Locator, fields: Record<string, string>): Promise<void> {
  for (const [label, text] of Object.entries(fields))
    await within.getByLabel(label, { exact: true }).fill(text);
}

/** Reads what is shown once, and closes it. */
async function takeSecret(page: Page, name: string): Promise<string> {
  const secret = await dialog(page).locator('pre').innerText();
  await screenshot(page, name);
  await press(page, 'Done');
  await expect(page.locator('body')).not.toContainText(secret);
  return secret;
}

async function openAs(watch: Watch, email: string, path: string): Promise<Page> {
  watch.expectError(/status of 401/);
  const page = await watch.open(path, SIGNED_OUT);
  await fill(page, { 'E-mail': email, Password: PASSWORD });
  await press(page, 'Sign in');
  return page;
}

async function signInAgain(page: Page, email: string, password: string): Promise<void> {
  await press(page, `Account ${email}`);
  await press(page, 'Sign out');
  await expect(heading(page)).toHaveText('Sign in');
  await fill(page, { 'E-mail': email, Password: password });
  await press(page, 'Sign in');
}
