/** Writes docs/pictures. Each picture waits until its page shows what the manual says of it. */

import { execFileSync } from 'node:child_process';
import type { Page } from '@playwright/test';
import { ONCE, read, write } from '../support/api.ts';
import { expect, loaded, test } from '../support/test.ts';
import { Demo, MAIL_SERVER } from './demo.ts';

const FOLDER = new URL('../../../docs/pictures/', import.meta.url).pathname;
const OWNER = { email: 'owner@example.net', password: 'three plain words here' };
/** Each picture that needs no click: its name, its page, and a text that it must show. */
const PAGES = [
  ['overview', '/', 'Would we survive each host?'],
  ['server', '/servers/city-bank-pbx', '20 phones'],
  ['server-recovery', '/servers/city-bank-pbx?part=recovery', 'Back up now'],
  ['calls', '/servers/park-hotel-pbx?part=calls', /phone.s network/],
  ['hosts', '/hosts', 'host3'],
  ['backups', '/backups', 'vault'],
  ['attacks', '/dashboard', 'Netherlands'],
  ['address', '/ip/10.77.0.67', 'blocked'],
  ['mail', '/settings/notifications', 'Encryption'],
  ['customers', '/customers', 'Park Hotel'],
] as const;

let demo: Demo;
test.beforeEach(({ baseURL }) => void (demo = new Demo(new URL(baseURL ?? ''))));
test.afterEach(() => demo.stop());

async function take(page: Page, name: string, shown: string | RegExp): Promise<void> {
  await expect(page.locator('body')).toContainText(shown, { timeout: 60_000 });
  await page.mouse.move(0, 0);
  await loaded(page);
  const input = await page.screenshot({ animations: 'disabled' });
  execFileSync('pngquant', ['--force', '--nofs', '--strip', '--output', `${FOLDER}${name}.png`, '-'], {
    input,
  });
}

/** Adds what the first run asks of the owner: a user, backups and a mail server. */
async function setUp(): Promise<void> {
  await demo.says('would fail over');
  demo.receiveMail();
  demo.run(`user add ${OWNER.email} --role administrator --password-stdin`, OWNER.password);
  demo.run(`backup dataset add vault --restic ${demo.folder}/vault --with-state`);
  demo.run('readiness defaults --backup vault');
  demo.run(`mail set --host ${MAIL_SERVER} --port 25 --encryption none --from palisade@example.net`);
  await expect(() => demo.run('mail test')).toPass({ timeout: 60_000 });
  await demo.says('sounds bad');
}

test('the pictures show the demo before and after the death of a host', async ({ watch, request }) => {
  await setUp();
  await expect(await request.post('/api/v1/session', { data: OWNER, headers: ONCE })).toBeOK();
  const page = await watch.open('/servers', {
    storageState: await request.storageState(),
    viewport: { width: 1360, height: 820 },
  });
  await write(page, 'POST', '/settings/firewall/confirm', {});
  await expect.poll(() => read(page, '/overview')).toMatchObject({ survives: true, backups: { fresh: 3 } });
  await expect.poll(() => read(page, '/vps-tasks?state=running')).toMatchObject({ total: 0 });
  for (const name of ['city-bank-pbx', 'star-taxi-pbx']) await page.getByRole('checkbox', { name }).check();
  await take(page, 'servers', 'Replicate now');
  for (const [name, path, shown] of PAGES) {
    await page.goto(path);
    await take(page, name, shown);
  }

  await page.goto('/');
  demo.pressEnter();
  await demo.says('ring again');
  await take(page, 'host-down', /host3 is down.*is back/s);
  // It would report the end of the demo as errors.
  await page.close();
});
