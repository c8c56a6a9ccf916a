/**
 * Mail and the webhook. No host connects anywhere: tests are answered here, and a server never
 * meets a recipient.
 */

import { readFileSync } from 'node:fs';
import type { APIRequestContext, Locator, Page } from '@playwright/test';
import { withAlert } from '../../support/alerts.ts';
import { get, ONCE } from '../../support/api.ts';
import { SESSION_FILE } from '../../support/environment.ts';
import { checkLooks } from '../../support/looks.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, test } from '../../support/test.ts';

const PAGE = '/settings/notifications';
/** This page sends no request, so that answers can be prepared before a page opens. */
const EMPTY = 'about:blank';
const HOSTILE = '550 <img src=x> no such user';

test.use({ storageState: SESSION_FILE });

let found: object;

test.beforeEach(async ({ request }) => {
  found = await read(request, '/notifications');
});

test.afterEach(async ({ request }) => {
  const headers = { ...ONCE, 'x-csrf-token': (await read(request, '/session')).csrf_token };
  await expect(await request.delete('/api/v1/mail/server', { headers })).toBeOK();
  await expect(await request.put('/api/v1/notifications', { headers, data: found })).toBeOK();
});

test('a mail server is set, tested and removed, and its password is never shown', async ({
  watch,
  request,
}) => {
  const page = await watch.open(PAGE);
  const trial = {
    accepted: false,
    to: 'ana@example.com',
    host: 'zagreb',
    error: HOSTILE,
    dialogue: ['> RCPT TO:<ana@example.com>', `< ${HOSTILE}`],
  };
  await page.route('**/api/v1/mail/test', (route) => route.fulfill({ json: trial }));
  const form = page.getByRole('form', { name: 'Mail server' });
  await form.getByLabel('Encryption').selectOption('starttls');
  await expect(form.getByLabel('Port')).toHaveValue('587');
  await fill(form, {
    Host: 'mail.example.invalid',
    User: 'pbx',
    Password: 'not to be shown',
    'From address': 'pbx@example.com',
  });
  await save(form);
  await expect(form.getByLabel('Password')).toHaveValue('');
  expect((await read(request, '/mail/server')).server).toMatchObject({
    encryption: 'starttls',
    port: 587,
    has_password: true,
  });

  await press(page, 'Send a test mail');
  await expect(page.getByText(`The test on zagreb failed: ${HOSTILE}`)).toBeVisible();
  await expect(page.getByRole('figure')).toContainText('> RCPT TO:<ana@example.com>');

  await fill(form, { Host: 'other.example.invalid' });
  await press(form, 'Save');
  await expect(form.getByRole('alert')).toContainText('Enter the password.');
  await expect(form.getByLabel('Password')).toBeFocused();
  await press(form, 'Remove the server');
  await press(page.getByRole('dialog'), 'Remove the server');
  await expect(page.getByText('No mail is sent until a mail server is set.')).toBeVisible();
});

test(
  'Microsoft 365 and Google bring their server, and their secrets are never shown',
  EXTRA,
  async ({ watch, request }) => {
    const page = await watch.open(PAGE);
    const form = page.getByRole('form', { name: 'Mail server' });
    await form.getByLabel('Sign-in').selectOption('Microsoft 365');
    const application = {
      'Tenant (ID or domain)': 'example.invalid',
      'Application (client) ID': '1234',
      'Client secret': 'not to be shown',
    };
    await fill(form, {
      'Address of the mailbox': 'pbx@example.com',
      ...application,
      'From address': 'pbx@example.com',
    });
    await expect(form.getByLabel('Host', { exact: true })).toHaveValue('smtp.office365.com');
    // No host is to reach a real provider.
    await fill(form, { Host: 'mail.example.invalid', 'Token URL': 'https://login.example.invalid/token' });
    await save(form);
    await fill(form, { 'Name in the greeting (EHLO)': 'pbx.example.net' });
    await save(form);
    await expect(form.getByLabel('Client secret')).toHaveValue('');
    expect((await read(request, '/mail/server')).server).toMatchObject({
      port: 587,
      has_password: true,
      ehlo_name: 'pbx.example.net',
      oauth: { provider: 'microsoft', client_id: '1234' },
    });
    await checkLooks(page, 'mail-microsoft');

    await form.getByLabel('Sign-in').selectOption('Google');
    await fill(form, { Host: 'mail.example.invalid', 'Token URL': 'https://login.example.invalid/token' });
    await press(form, 'Save');
    await expect(form.getByRole('alert').filter({ hasText: 'Choose the key file.' })).toBeVisible();
    const key = { type: 'authorized_user', client_id: 'a', client_secret: 'b', refresh_token: 'c' };
    await form.getByLabel('Key file').setInputFiles({
      name: 'key.json',
      mimeType: 'application/json',
      buffer: Buffer.from(JSON.stringify(key)),
    });
    await expect(form.getByLabel('Key file')).toHaveAttribute('aria-invalid', 'false');
    await save(form);
    await expect(form).toContainText('A key is stored.');
    expect((await read(request, '/mail/server')).server.oauth.provider).toBe('google');
  },
);

test('reports and the form of the webhook are chosen, and a mail is read before it is sent', async ({
  watch,
  request,
}) => {
  const page = await watch.open(EMPTY, { timezoneId: 'Europe/Berlin' });
  const firewall = { webhook: '' };
  await page.route('**/api/v1/settings/firewall', (route) =>
    route.fulfill({ json: Object.assign(firewall, route.request().postDataJSON()) }),
  );
  await page.route('**/api/v1/webhook/test', (route) =>
    route.fulfill({ json: { accepted: true, to: 'the webhook', host: 'zagreb', error: null, dialogue: [] } }),
  );
  await page.goto(`${PAGE}?part=reports`);
  const form = page.getByRole('form', { name: 'Reports' });
  const { origin } = new URL(page.url());
  await fill(form, { 'E-mail addresses': 'noc@example.com; ana@example.com', 'Send at': '06:30' });
  await form.getByLabel('Send a mail for every attack').uncheck();
  await press(form, 'Use Europe/Berlin');
  await press(form, `Use ${origin}`);
  await save(form);
  await page.getByRole('link', { name: 'Webhook' }).click();
  await page.getByRole('radio', { name: 'Discord' }).check();
  const webhook = page.getByRole('form', { name: 'Webhook' });
  await fill(webhook, { URL: 'chat' });
  await press(webhook, 'Save');
  await expect(webhook).toContainText('“chat” is not a URL such as');
  await fill(webhook, { URL: 'https://chat.example.invalid/in' });
  await save(webhook);
  expect(firewall).toEqual({ webhook: 'https://chat.example.invalid/in' });
  await press(page, 'Send a test');
  await expect(page.getByText('The webhook accepted the message from zagreb.')).toBeVisible();
  const recipients = ['ana@example.com', 'noc@example.com'];
  expect(await read(request, '/notifications')).toMatchObject({
    recipients,
    each_attack: false,
    daily_at: '06:30',
    time_zone: 'Europe/Berlin',
    console_url: origin,
    webhook_form: 'discord',
  });

  await page.getByRole('link', { name: 'Preview' }).click();
  await page.getByRole('combobox', { name: 'Mail' }).selectOption('daily-summary');
  await expect(page).toHaveURL(/\?part=preview&mail=daily-summary$/);
  await expect(page.getByRole('figure')).toContainText(`${origin}/attacks?since=`);
});

test('the dashboard leads to a failed mail, which is read and retried', async ({ watch }) => {
  const page = await watch.open(EMPTY, { reducedMotion: 'reduce' });
  const now = new Date().toISOString();
  const failed = {
    id: 7,
    channel: 'mail',
    kind: 'attack',
    to: 'ana@example.com',
    state: 'failed',
    queued_at: now,
    attempts: 1,
    host: null,
    next_attempt_at: null,
    ended_at: now,
    error: HOSTILE,
    log_index: 1,
  };
  const idle = { waiting: 0, failed: 0, error: null };
  let outbox = { items: [failed], total: 1, mail: { ...idle, failed: 1 }, webhook: idle, as_of: 1 };
  await page.route(/\/api\/v1\/outbox\?/, (route) => route.fulfill({ json: outbox }));
  await page.route('**/api/v1/outbox/7', (route) =>
    route.fulfill({ json: { subject: 'An attack', text: 'User agent: <b>sipsak</b>', html: '' } }),
  );
  await page.route('**/api/v1/outbox/retry', (route) => {
    outbox = { ...outbox, items: [{ ...failed, state: 'sent' }], mail: idle };
    return route.fulfill({ json: { log_index: 1 } });
  });
  await withAlert(page, 'messages-failed', '1 message could not be sent');
  await page.goto('/');
  await page.getByRole('link', { name: 'See the outbox' }).click();
  const row = page.getByRole('row').filter({ hasText: 'ana@example.com' });
  await expect(row).toContainText(HOSTILE);
  await row.getByRole('button').click();
  await expect(page).toHaveURL(/open=7/);
  await expect(page.getByRole('figure')).toContainText('User agent: <b>sipsak</b>');
  await checkLooks(page, 'outbox');
  await press(page, 'Retry all now');
  await expect(row).toContainText('sent');
});

test('the link of a new user stays in sight when it cannot be mailed', EXTRA, async ({ watch }) => {
  watch.expectError(/status of 409/);
  const page = await watch.open(EMPTY);
  const link = { path: '/set-password#secret', expires_at: new Date().toISOString() };
  const mailed: unknown[] = [];
  await page.route('**/api/v1/notifications', (route) =>
    route.fulfill({ json: { ...found, has_mail_server: true } }),
  );
  await page.route('**/api/v1/users', (route) =>
    route.fulfill({ json: { user: { id: '9', email: 'eve@example.com', status: 'active' }, link } }),
  );
  await page.route('**/api/v1/users/9/login-mail', (route) => {
    const isFirst = mailed.push(route.request().postDataJSON()) === 1;
    return route.fulfill(
      isFirst
        ? { status: 409, json: { code: 'no_mail_server', detail: 'the cluster has no mail server' } }
        : { json: { log_index: 1 } },
    );
  });
  await page.goto('/users?add=viewer');
  const dialog = page.getByRole('dialog');
  await expect(dialog.getByLabel('Send e-mail with log-in details')).toBeChecked();
  await fill(dialog, { 'E-mail': 'eve@example.com' });
  await press(dialog, 'Add');
  await expect(dialog.getByRole('status')).toContainText('were not mailed: the cluster has no mail server.');
  await expect(dialog.locator('pre')).toContainText(link.path);
  await press(dialog, 'Send it by e-mail');
  await expect(dialog.getByRole('status')).toHaveText('A mail to eve@example.com is queued.');
  expect(mailed).toEqual([{ link: link.path }, { link: link.path }]);
});

test('the link in a summary shows its day after signing in', EXTRA, async ({ watch, request }) => {
  watch.expectError(/status of 401/);
  const day = '/attacks?since=2026-12-24T00:00:00%2B01:00&until=2026-12-25T00:00:00%2B01:00';
  const page = await watch.open(day, {
    storageState: { cookies: [], origins: [] },
    timezoneId: 'Europe/Berlin',
  });
  await fill(page, { Password: 'any' });
  // The shared session stands in for a new one, which would use up a one-time password.
  const session = await read(request, '/session');
  await page.context().addCookies(JSON.parse(readFileSync(SESSION_FILE, 'utf8')).cookies);
  await page.route('**/api/v1/session', (route) => route.fulfill({ json: session }));
  const response = page.waitForResponse(
    /\/api\/v1\/attacks\?.*since=2026-12-24T00%3A00%3A00%2B01%3A00&until=2026-12-25T00/,
  );
  await press(page, 'Sign in');
  expect((await response).status()).toBe(200);
  await expect(page.getByLabel('From', { exact: true })).toHaveValue('2026-12-24T00:00');
});

const press = (within: Page | Locator, name: string) =>
  within.getByRole('button', { name, exact: true }).click();
const read = async (request: APIRequestContext, path: string) =>
  (await get(request, `/api/v1${path}`)).json();

async function fill(within: Page | Locator, fields: Record<string, string>): Promise<void> {
  for (const [label, text] of Object.entries(fields))
    await within.getByLabel(label, { exact: true }).fill(text);
}

async function save(form: Locator): Promise<void> {
  await press(form, 'Save');
  await expect(form.getByRole('status')).toHaveText('Saved.');
}
