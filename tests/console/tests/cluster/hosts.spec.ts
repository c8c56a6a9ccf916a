import { forward } from '../../support/api.ts';
import { ENFORCING, HOSTS } from '../../support/environment.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, holdUndo, loaded, screenshot, test, watchFor } from '../../support/test.ts';

test('each host shows what its firewall does, and has a page for the rest', EXTRA, async ({ watch }) => {
  const page = await watch.open('/hosts');
  const details = page.getByRole('rowheader').getByRole('link');
  await expect(details).toHaveCount(HOSTS);
  await expect(page.getByRole('row').nth(1)).toContainText(/blocking|watch only/);
  await details.first().click();
  await expect(page).toHaveURL(/\/hosts\/1$/);
  await expect(page.getByText('Listens on')).toBeVisible();
  await page.getByRole('button', { name: 'More about host1' }).click();
  const remove = page.getByRole('button', { name: 'Remove from the cluster…' });
  await expect(remove).toHaveAttribute('title', 'It answers. Stop it first');
  await remove.dispatchEvent('click');
  await expect(page.getByRole('dialog')).toBeHidden();
  await screenshot(page, 'host-details');
});

test('a host is found by its name, and leads to the attacks that it saw', async ({ watch }) => {
  const page = await watch.open('/hosts');
  const links = page.getByRole('link', { name: /^Attacks that .* saw$/ });
  await page.getByRole('searchbox').fill('host2');
  await expect(links).toHaveCount(1);
  await page.getByRole('button', { name: 'Reset' }).click();
  await expect(page.getByRole('searchbox')).toHaveValue('');
  await expect(links).toHaveCount(HOSTS);
  await links.first().click();
  await expect(page.getByRole('heading', { name: 'Attack log' })).toBeVisible();
  await expect(page.getByRole('searchbox')).toHaveValue('host:host1');
});

test('the fullest host is two clicks away, and says what its death would mean', async ({ watch }) => {
  const page = await watch.open('/');
  await page.route('**/api/v1/host-usage', async (route) => {
    const usages = await (await forward(route)).json();
    for (const usage of usages.items) {
      Object.assign(usage, {
        booked_memory_bytes: usage.host.name === 'host2' ? 9 : 2,
        bookable_memory_bytes: 10,
      });
      Object.assign(usage.if_it_dies, { fail_over: 27, no_copy: 2 });
      usage.health.servers = 29;
    }
    await route.fulfill({ json: usages });
  });
  await page.getByRole('link', { name: 'Hosts', exact: true }).click();
  await expect(page.getByText('29 servers')).toHaveCount(HOSTS);
  await page.getByRole('link', { name: 'Booked' }).click();
  await expect(page.getByRole('row').nth(1)).toContainText(/host2.*2 have no replica\s*27 fail over.*90\s%/s);
});

test('a host can be excluded from protection, and taken back', async ({ watch }) => {
  const page = await watch.open('/hosts');
  const row = page.getByRole('row').nth(2);
  await row.getByRole('button', { name: /^Exclude/ }).click();
  const undo = await holdUndo(page, 'no longer blocks anybody');
  await expect(row).toContainText('excluded');
  await screenshot(page, 'host-excluded');
  await undo.click();
  await expect(row.getByRole('button', { name: /^Exclude/ })).toBeVisible();
  await expect(row).not.toContainText('excluded');
  // The next test needs this host's firewall.
  if (ENFORCING === HOSTS) await expect(row.getByText('blocking', { exact: true })).toBeVisible();
});

test('a test shows whether the telephone systems of a host are protected', EXTRA, async ({ watch }) => {
  // A host tests itself five minutes after its start, and refuses a second test meanwhile.
  watch.expectError(/status of 409/);
  const page = await watch.open('/hosts/2');
  await loaded(page);
  const wasTesting = await watchFor(page.locator('body'), /Testing…/);
  // With the keyboard, since the rows above move with each report.
  // Without a leader the button does nothing.
  await expect(async () => {
    if (!(await wasTesting())) await page.getByRole('button', { name: /^Test(ing…| now)$/ }).press('Enter');
    expect(await wasTesting()).toBe(true);
  }).toPass();
  await expect(page.getByRole('button', { name: 'Test now' })).toBeVisible({ timeout: 60_000 });
  await expect(page.getByRole('list', { name: 'Are its telephone systems protected?' })).toContainText(
    'last passed',
  );
});

test('a new host gets the whole command, and its token can be revoked', async ({ watch }) => {
  const page = await watch.open('/hosts');
  // The command needs the hosts and the authority of the cluster.
  await loaded(page);
  await page.getByRole('button', { name: 'Add a host' }).click();
  const dialog = page.getByRole('dialog', { name: 'Add a host' });
  await dialog.getByLabel('Name').fill('proc4');
  await dialog.getByLabel('Its address').fill('10.0.0');
  await dialog.getByRole('button', { name: 'Make the command' }).click();
  await expect(dialog.getByText('That is not an IP address')).toBeVisible();
  await dialog.getByLabel('Its address').fill('10.0.0.4');
  await dialog.getByRole('button', { name: 'Make the command' }).click();
  await expect(dialog.getByText(/^J1\.\S+$/)).toBeVisible();
  await expect(
    dialog.getByText(/cluster join --via \S+ --name proc4 --address 10\.0\.0\.4:\d+ --device eth0/),
  ).toBeVisible();
  await screenshot(page, 'add-a-host');
  await dialog.getByRole('button', { name: 'Close' }).click();
  const revoke = page.getByRole('button', { name: /^Revoke token/ });
  await revoke.click();
  await expect(revoke).toBeHidden();
});

test('without a secure context the token comes from a command', EXTRA, async ({ watch }) => {
  const page = await watch.open('/hosts');
  await page.evaluate(() => Object.defineProperty(crypto, 'subtle', { value: undefined }));
  // The command needs the hosts and the authority of the cluster.
  await loaded(page);
  await page.getByRole('button', { name: 'Add a host' }).click();
  const dialog = page.getByRole('dialog', { name: 'Add a host' });
  await dialog.getByLabel('Name').fill('proc4');
  await dialog.getByLabel('Its address').fill('10.0.0.4');
  await dialog.getByRole('button', { name: 'Make the command' }).click();
  await expect(dialog.getByText('palisade cluster token add')).toBeVisible();
  await expect(dialog.getByText(/cluster join --via/)).toBeVisible();
});
