/** A support call about a server with phones. Runs last, because other tests count the servers. */

import type { Page } from '@playwright/test';
import { read, write } from '../support/api.ts';
import { checkLooks } from '../support/looks.ts';
import { openPart } from '../support/servers.ts';
import { EXTRA } from '../support/share.ts';
import { expect, loaded, test } from '../support/test.ts';

/** The phones 100 to 102 of one office try to register here. */
const REGISTRAR = '10.77.0.90';

const service = (page: Page) => page.getByRole('region', { name: 'Service' });
const row = (page: Page) =>
  page.getByRole('table', { name: 'Servers' }).getByRole('row').filter({ hasText: 'desk' });

test('an account leads to its server, whose blocked office is unblocked there', async ({ watch }) => {
  const page = await watch.open('/');
  await write(page, 'POST', '/vps', {
    name: 'desk',
    template: 'registrar',
    host: 'host1',
    network: 'LAN',
    address: REGISTRAR,
    grace_seconds: 1,
  });
  await expect
    .poll(async () => (await read(page, '/vps/desk')).service)
    .toMatchObject({ state: 'answering', phones: 3 });
  const office = (await read(page, '/vps/desk/phones')).items[0].address;
  await loaded(page);
  await page.keyboard.press('Control+k');
  await page.keyboard.type('101');
  await page.getByRole('option', { name: `Account at desk, from ${office}` }).click();
  await expect(page.getByRole('table', { name: 'Phones' }).getByRole('rowheader')).toHaveText(['101']);
  await openPart(page, 'Overview');
  await expect(service(page)).toContainText(/Answers\.\s+3 phones at 1 address, 0 calls\./);
  await expect(page.getByRole('region', { name: 'History' })).toBeVisible();

  await write(page, 'POST', '/blocks', { address: office, seconds: 3600, confirm: true });
  const trouble = page.getByRole('listitem').filter({ hasText: `${office} is blocked, with 3 phones.` });
  await expect(service(page)).toContainText('1 address is blocked.');
  await expect(trouble.getByRole('link', { name: 'Why?' })).toHaveAttribute('href', `/ip/${office}`);
  await checkLooks(page, 'blocked-office');
  await trouble.getByRole('button', { name: `Unblock ${office}` }).click();
  await expect(trouble).toBeHidden();
  expect((await read(page, '/blocks')).items).toEqual([]);
});

test('an account leads to its messages, which come live and as a capture file', async ({ watch }) => {
  const page = await watch.open('/');
  await loaded(page);
  await page.keyboard.press('Control+k');
  await page.keyboard.type('101');
  await page.getByRole('option', { name: /^Calls of 101\s*desk/ }).click();
  await page.getByRole('link', { name: 'SIP messages of 101' }).click();
  const requests = page.getByRole('group').filter({ hasText: 'REGISTER sip:' });
  await requests.first().click();
  await expect(requests.first().getByText('REGISTER sip:')).toBeVisible();
  await expect(requests.nth(await requests.count())).toBeVisible();
  await checkLooks(page, 'ladder');
  const file = page.waitForEvent('download');
  await page.getByRole('button', { name: 'Download as pcap' }).click();
  expect((await file).suggestedFilename()).toBe('account-101.pcap');
});

test('a frozen server leads from the dashboard to the button that restarts it', EXTRA, async ({ watch }) => {
  const page = await watch.open('/servers/desk?part=terminal');
  await expect(page.getByLabel('Terminal input')).toBeFocused();
  await expect(page.getByText('Connected to desk as root.')).toBeVisible();
  await page.keyboard.insertText('kill -STOP $(pidof palisade) && echo $((7 * 11))th');
  await page.keyboard.press('Enter');
  await expect(page.locator('.xterm-rows')).toContainText('77th');
  await expect.poll(async () => (await read(page, '/vps/desk')).state).toBe('not_answering');
  await page.goto('/servers');
  await expect(row(page)).toContainText('Does not answer');
  await checkLooks(page, 'list-with-trouble');
  await page.goto('/');
  await expect(page.getByText('desk does not answer.')).toBeVisible();
  await checkLooks(page, 'dashboard-with-alert');
  await page
    .getByRole('listitem')
    .filter({ hasText: 'desk does not answer.' })
    .getByRole('link', { name: 'See the server' })
    .click();
  await expect(service(page)).toContainText('Does not answer.');
  await checkLooks(page, 'frozen');
  await page.getByRole('listitem').getByRole('button', { name: 'Restart' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Restart' }).click();
  await expect(service(page)).toContainText('Answers.');
  await page.goto('/alerts?alerts=ended');
  await expect(page.getByRole('table', { name: 'Ended alerts' })).toContainText('desk does not answer.');
  await checkLooks(page, 'ended-alerts');
});

test('the alerts of a row are silenced together, and the row says until when', async ({ watch }) => {
  const page = await watch.open('/alerts');
  const silenced = async () =>
    (await read(page, '/alerts')).items.filter(
      (alert: { silenced_until: string | null }) => alert.silenced_until !== null,
    );
  // None of the three hosts has a country database.
  const alert = page.locator('li').filter({ hasText: 'The country database of' });
  const choose = async (name: string) => {
    await loaded(page);
    // Other alerts may have pushed it into the folded part of the list.
    await alert.evaluate((item) => item.closest('details')?.toggleAttribute('open', true));
    await alert.getByRole('button', { name: /^Silence/ }).click();
    await alert.getByRole('button', { name }).click();
  };
  await choose('For an hour');
  await expect.poll(silenced).toMatchObject(Array(3).fill({ kind: 'countries' }));
  await expect(alert).toHaveText([/Silenced until/]);
  await choose('End the silence');
  await expect.poll(silenced).toEqual([]);
});

test(
  'a server has graphs of its figures, and its host names its busiest processes',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/servers');
    // A point is written when its minute is over.
    await expect
      .poll(async () => (await read(page, '/vps/desk/history')).items, { timeout: 150_000 })
      .toContainEqual(expect.objectContaining({ phones: 3 }));
    await page.goto('/servers/desk');
    const history = page.getByRole('region', { name: 'History' });
    await expect(history.getByRole('img')).toHaveCount(6);
    await expect(history.getByRole('img', { name: 'Phones: at most 3' })).toBeVisible();
    await expect(history.getByRole('img', { name: /^Memory: at most \d/ })).toBeVisible();
    await checkLooks(page, 'history');
    await page.goto(`/hosts/${(await read(page, '/vps/desk')).host.id}`);
    await expect(page.getByRole('definition').filter({ hasText: /\d\s% of \d+ processors?$/ })).toBeVisible();
    await expect(page.getByRole('table', { name: 'Top processes' }).getByRole('rowheader')).toHaveCount(5);
    await checkLooks(page, 'host-load');
  },
);
