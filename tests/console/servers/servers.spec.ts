import { readFileSync } from 'node:fs';
import type { Download, Page } from '@playwright/test';
import { forward, read, write } from '../support/api.ts';
import { checkLooks } from '../support/looks.ts';
import { openTab } from '../support/menu.ts';
import { openPart } from '../support/servers.ts';
import { EXTRA } from '../support/share.ts';
import { expect, loaded, screenshot, test } from '../support/test.ts';

const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();
const dialog = (page: Page) => page.getByRole('dialog');
const servers = (page: Page) => page.getByRole('table', { name: 'Servers' }).locator('tbody tr');

/** Chooses an action in the menu of a server's row or page. */
async function choose(page: Page, action: string, server: string): Promise<void> {
  await press(page, `More about ${server}`);
  await press(page, `${action} ${server}`);
}

async function submit(page: Page, name: string): Promise<void> {
  await dialog(page).getByRole('button', { name, exact: true }).click();
  await expect(dialog(page)).toBeHidden();
}

/** Confirms an action for the selected servers, and closes its progress when that says `tally`. */
async function runBatch(page: Page, name: string, tally: string): Promise<void> {
  await dialog(page).getByRole('button', { name, exact: true }).click();
  await expect(dialog(page).getByRole('status')).toHaveText(tally);
  await submit(page, 'Close');
}

/** Waits for the proposed address first, which could otherwise arrive in the middle of typing. */
async function typeAddress(page: Page, address: string): Promise<void> {
  const field = dialog(page).getByLabel('IP address');
  await expect(field).not.toHaveValue('');
  await field.fill(address);
}

/** Fills in the open dialog for a download, and returns the file. */
async function download(page: Page, path: string): Promise<Download> {
  await dialog(page).getByLabel('Path in the server').fill(path);
  const [file] = await Promise.all([page.waitForEvent('download'), submit(page, 'Download')]);
  return file;
}

/** Types a line into the terminal, and waits for the line's output. */
async function runInTerminal(page: Page, line: string, output: string): Promise<void> {
  await expect(page.getByText('Connected to pbx1 as root.')).toBeVisible();
  await expect(page.getByLabel('Terminal input')).toBeFocused();
  await page.keyboard.insertText(line);
  await page.keyboard.press('Enter');
  await expect(page.locator('.xterm-rows')).toContainText(output);
}

test('a clone gets the next free address and its choice about backups', async ({ watch }) => {
  const page = await watch.open('/servers');
  const free = (await read(page, '/networks')).items[0].next_free_address;
  await choose(page, 'Clone', 'pbx1');
  await expect(dialog(page).getByLabel('Network').locator(':checked')).toHaveText('LAN - 10.77.0.0/24');
  await expect(dialog(page).getByLabel('IP address')).toHaveValue(free);
  await expect(dialog(page).getByLabel('Include in geo-redundancy')).toBeVisible();
  await dialog(page).getByLabel('Name').fill('pbx2');
  await dialog(page).getByLabel('Exclude from backup').selectOption('Always');
  await submit(page, 'Clone');
  await expect(servers(page).filter({ hasText: 'pbx2' })).toContainText(free);
  await expect(
    page.getByRole('table', { name: 'Tasks' }).getByRole('row', { name: /^Clone pbx2/ }),
  ).toContainText('Completed');
  expect(await read(page, '/vps/pbx2')).toMatchObject({ address: free, exclude_from_backup: 'always' });
});

test('a MAC conflict names the other server', async ({ watch }) => {
  watch.expectError(/status of 409/);
  const page = await watch.open('/servers/pbx2?part=network');
  const { mac } = await read(page, '/vps/pbx1');
  await press(page, 'Change the MAC address');
  const field = dialog(page).getByRole('textbox', { name: 'MAC address' });
  await expect(dialog(page)).toContainText('Licences of telephone systems are often bound');
  await field.fill('01:00:5e:00:00:01');
  await expect(dialog(page).getByRole('alert')).toContainText('multicast');
  await field.fill(mac.toUpperCase());
  await press(page, 'Save');
  await expect(dialog(page).getByRole('alert')).toContainText(new RegExp(`${mac} is in use by .*pbx1`));
  await press(page, 'Generate one');
  const generated = await field.inputValue();
  await submit(page, 'Save');
  await expect(page.getByRole('definition').filter({ hasText: generated })).toBeVisible();
});

test('the edit dialog shows the pool of a server and its sizes; its processors and addresses can be changed', async ({
  watch,
}) => {
  const page = await watch.open('/servers/pbx1?part=storage');
  const { pool, address: primary } = await read(page, '/vps/pbx1');
  await choose(page, 'Edit', 'pbx1');
  await expect(dialog(page).getByRole('term')).toHaveText(['Pool', 'Provisioned', 'In use', 'Exclusive']);
  await expect(dialog(page).getByRole('definition')).toContainText([pool, /\d\s[KMGT]iB/, /\d\s[KMGT]iB/]);
  await dialog(page).getByLabel('Processors').fill('1,25');
  await submit(page, 'Save');
  await expect(page.getByRole('definition').filter({ hasText: 'At most 1.25' })).toBeVisible();

  await write(page, 'POST', '/vps/pbx1/addresses', { address: '10.77.0.201' });
  await page.getByRole('link', { name: 'Network', exact: true }).click();
  await press(page, 'Add an address');
  await expect(dialog(page)).toContainText('The address goes onto the interface eth0.');
  await typeAddress(page, '10.77.0.202');
  await submit(page, 'Add');
  await press(page, 'Change 10.77.0.201');
  await expect(dialog(page)).toContainText('Phones that use 10.77.0.201 lose');
  await typeAddress(page, '10.77.0.203');
  await submit(page, 'Change');
  await press(page, 'Remove 10.77.0.202');
  await expect(dialog(page)).toContainText('Phones that use 10.77.0.202 lose');
  await submit(page, 'Remove');
  await expect(page.getByRole('table', { name: 'Addresses of eth0' }).getByRole('rowheader')).toHaveText([
    `${primary} primary`,
    '10.77.0.203',
  ]);

  const rules = page.getByRole('table', { name: 'Inbound ports' }).getByRole('row');
  await press(page, 'Add a rule');
  await dialog(page).getByLabel('Ports', { exact: true }).fill('8089/tcp');
  await dialog(page).getByLabel('Networks or addresses').fill('198.51.100.0/24');
  await dialog(page).getByLabel('Addresses from which a phone').check();
  await submit(page, 'Save');
  await expect(rules).toContainText([
    /8089\/tcp.*Its phones, 198\.51\.100\.0\/24/s,
    /All others.*Everybody/s,
  ]);
  await press(page, 'Remove the rule for 8089/tcp');
  await submit(page, 'Remove');
  await expect(rules.last()).toContainText('All ports');
});

test('a server keeps its row in the list through a rename and a move', async ({ watch }) => {
  const page = await watch.open('/servers?sort=name');
  await expect(servers(page)).toContainText(['pbx1', 'pbx2']);
  await loaded(page);
  // A handle stays with its element, so a row that is built again would fail below.
  const row = await servers(page).nth(1).elementHandle();
  await choose(page, 'Rename', 'pbx2');
  await dialog(page).getByLabel('Name').fill('office');
  await submit(page, 'Save');
  await expect(servers(page)).toContainText(['pbx1', 'office']);
  await choose(page, 'Move', 'office');
  await dialog(page).getByLabel('To host').selectOption('host2');
  await submit(page, 'Move');
  await expect(servers(page)).toContainText([
    /pbx1.*10\.77\.0\..*and 1 more.*Running.*host1/s,
    /office.*10\.77\.0\..*host2/s,
  ]);
  await expect(servers(page)).toHaveCount(2);
  expect(await row?.evaluate((element) => element.isConnected && element.textContent)).toMatch(
    /office.*host2/s,
  );
});

test('the search finds a customer, whose ticked servers are stopped and started together', async ({
  watch,
}) => {
  const page = await watch.open('/');
  await write(page, 'PATCH', '/vps/office', { grace_seconds: 1 });
  await loaded(page);
  await page.keyboard.press('Control+k');
  await page.keyboard.type('system');
  await page.getByRole('option', { name: /^system\s*Customer/ }).click();
  await expect(page).toHaveURL(/\/customers\/system$/);
  const row = servers(page).filter({ hasText: 'office' });
  const several = page.getByRole('group', { name: /selected$/ });
  await page.getByLabel('Select office').check();
  await several.getByRole('button', { name: 'Stop' }).click();
  await runBatch(page, 'Stop', '1 of 1 done.');
  await expect(row).toContainText('Stopped');
  await page.getByLabel('Select office').check();
  await press(page, 'Select all 2 that match');
  await checkLooks(page, 'selection');
  await several.getByRole('button', { name: 'Start (1)', exact: true }).click();
  await runBatch(page, 'Start', '1 of 1 done.');
  await expect(row).toContainText('Running');
});

test('two clicks lead to the servers without a copy, which the host sorts and searches', async ({
  watch,
}) => {
  const page = await watch.open('/');
  await page
    .getByRole('navigation', { name: 'Pages', exact: true })
    .getByRole('link', { name: 'Servers' })
    .click();
  await page.getByRole('link', { name: 'No replica 2' }).click();
  await expect(page).toHaveURL(/\/servers\?only=no_copy$/);
  await expect(servers(page)).toHaveCount(2);

  const byHost = page.getByRole('columnheader', { name: 'Host' }).getByRole('link');
  await byHost.click();
  await expect(servers(page)).toContainText(['pbx1', 'office']);
  await byHost.click();
  await expect(servers(page)).toContainText(['office', 'pbx1']);
  await page.getByRole('searchbox').fill('host2');
  await expect(servers(page)).toHaveText([/office/]);
  await expect(page).toHaveURL(/only=no_copy&sort=-host&q=host2$/);

  // No job backs it up.
  await page.getByLabel('Select all on this page').check();
  await press(page, 'Back up now');
  await runBatch(page, 'Back up now', '0 of 1 done, 1 failed.');
  await page.getByRole('link', { name: 'Show the progress' }).click();
  await expect(dialog(page).getByRole('listitem')).toHaveText(/office\s+Failed.*job/s);
  await checkLooks(page, 'progress');
});

test(
  'a server without SIP says why its phones are unknown, and can get another check',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/servers/office');
    await expect(page.getByRole('region', { name: 'Service' })).toContainText(
      /Running\.\s+Phones and calls are unknown\..*has not answered SIP/s,
    );
    await loaded(page);
    await checkLooks(page, 'overview');
    await openPart(page, 'Settings');
    await press(page, 'Change the health check');
    await dialog(page).getByLabel('Health check', { exact: true }).selectOption('A command inside');
    await press(page, 'Save');
    await expect(dialog(page).getByRole('alert')).toHaveText('Enter a command.');
    await dialog(page).getByLabel('Command').fill('true');
    await dialog(page).getByLabel('Restart it when it stops answering').check();
    await submit(page, 'Save');
    await expect(page.getByRole('definition')).toContainText(['Command: true', 'Alert and restart']);
    expect(await read(page, '/vps/office')).toMatchObject({
      check: 'command:true',
      restart_when_silent: true,
    });
    await write(page, 'PATCH', '/vps/office', { check: 'auto', restart_when_silent: false });
  },
);

test('a job is measured before it is added, and the panel of its run warns of a low rate', async ({
  watch,
}) => {
  const page = await watch.open('/replication', { timezoneId: 'Europe/Berlin' });
  await press(page, 'Add a replication job');
  await dialog(page).getByLabel('Name').fill('offsite');
  await dialog(page).getByLabel('To host').selectOption('host2');
  await dialog(page).getByRole('combobox', { name: 'Interval' }).selectOption('Every hour');
  await expect(dialog(page).getByLabel('Initial replication')).toBeDisabled();
  await expect(dialog(page)).toContainText('Needs an interval of two hours or more.');
  await dialog(page).getByRole('combobox', { name: 'Interval' }).selectOption('Every 4 hours');
  // Two hours from now, so that the schedule starts no run during the test.
  const first = new Date(Date.now() + 7_200_000);
  const at = first.toISOString().slice(11, 16);
  await dialog(page).getByLabel('Initial replication').fill(at);
  await dialog(page).getByLabel('Time zone').fill('UTC');
  await press(page, 'Measure the link');
  await expect(dialog(page).getByRole('status')).toContainText(
    /The link from host1 to host2 carries .*The first transfer has/s,
  );
  await submit(page, 'Add');
  await expect(page.getByRole('table', { name: 'Jobs' })).toContainText(
    `from ${first.toLocaleTimeString('en-GB', { timeZone: 'Europe/Berlin', timeStyle: 'short' })}`,
  );

  // The limit makes the first copy slow on every machine.
  await choose(page, 'Edit', 'offsite');
  await dialog(page).getByLabel('Limit in Mbps').fill('3');
  await submit(page, 'Save');
  await press(page, 'Run now: offsite');
  const panel = page.getByRole('dialog', { name: 'Replication details' });
  await expect(panel.getByRole('status')).toHaveText('Completed', { timeout: 60_000 });
  await expect(panel).toContainText('Replication transfer rate low.');
  await expect(panel).toContainText((await read(page, '/schedules/offsite')).last_run.id);
  // The job also copies the server that has moved to its target, back to that server's former host.
  const copy = panel.getByRole('listitem').filter({ hasText: 'pbx1' });
  await expect(copy).toHaveText([
    /pbx1\s+FULL.*Completed.*10\.77\.0\.\d+, 10\.77\.0\.203.*Memory.*Template.*Data transferred.*Transfer rate.*Duration.*Low transfer rate\./s,
  ]);
  await checkLooks(page, 'run');
  await submit(page, 'Close');

  await press(page, 'Run now: offsite');
  await expect(panel.getByRole('status')).toHaveText('Completed');
  await expect(copy).toHaveText([/pbx1\s+INCR/]);
});

test('the list of backups follows the chosen dataset, even if an earlier answer comes late', async ({
  watch,
}) => {
  const page = await watch.open('/backups');
  for (const name of ['full', 'empty']) await write(page, 'POST', '/datasets', { name, host: 'host1' });
  await write(page, 'POST', '/schedules', {
    name: 'nightly',
    dataset: 'full',
    every_minutes: 1440,
    enabled: false,
  });
  await write(page, 'POST', '/schedules/nightly/runs', {});
  await expect.poll(async () => (await read(page, '/schedules/nightly')).last_run?.state).toBe('completed');
  await page.goto('/backups?dataset=full');
  const list = page.getByRole('region', { name: 'Kept backups' });
  await expect(list.getByRole('row', { name: /pbx1.*Backup in full.*MiB.*Not tested/ })).toBeVisible();
  await checkLooks(page, 'backups');

  // From here on, answers wait until the test releases them.
  const held = new Map<string | null, () => Promise<void>>();
  await page.route(/\/api\/v1\/backups\?/, async (route) => {
    const response = await forward(route);
    held.set(new URL(route.request().url()).searchParams.get('dataset'), () => route.fulfill({ response }));
  });
  const show = async (dataset: string) => {
    held.delete(dataset);
    await list.getByLabel('Dataset').selectOption(dataset);
    await expect.poll(() => held.has(dataset)).toBe(true);
  };
  await show('empty');
  await expect(page).toHaveURL(/dataset=empty/);
  await expect(list.getByRole('row')).toHaveCount(0);
  await show('full');
  await show('empty');
  await held.get('empty')?.();
  await expect(list).toContainText('No backup in empty.');
  await held.get('full')?.();
  await page.evaluate(() => new Promise(requestAnimationFrame));
  expect(await list.getByRole('row').count()).toBe(0);
});

test('the past shows a server and a run as they were, without live data and without actions', async ({
  watch,
}) => {
  const page = await watch.open('/servers');
  const { as_of: before } = await read(page, '/vps');
  await write(page, 'PATCH', '/vps/office', { name: 'renamed' });
  await page.goto(`/servers?at=${before}`);
  await expect(servers(page).filter({ hasText: 'office' })).toBeVisible();
  await write(page, 'PATCH', '/vps/renamed', { name: 'office' });
  await expect(page.getByRole('columnheader', { name: 'Phones' })).toBeHidden();
  await expect(page.getByRole('table', { name: 'Servers' }).getByRole('button')).toHaveCount(0);
  await servers(page).getByRole('link', { name: 'pbx1', exact: true }).click();
  await expect(page.getByText('Phones, calls and load are shown for the present only.')).toBeVisible();
  await expect(page.getByRole('link', { name: 'Terminal' })).toBeHidden();
  await page.goto(`/replication?at=${before}`);
  await page.getByRole('table', { name: 'Runs of offsite' }).getByRole('link').last().click();
  await expect(dialog(page)).toContainText('Replication transfer rate low.');
});

test('a server that has lost its jobs needs attention', async ({ watch }) => {
  const page = await watch.open('/servers');
  for (const job of ['offsite', 'nightly']) await write(page, 'DELETE', `/schedules/${job}`, {});
  await page.goto(`/servers/${(await read(page, '/vps/pbx1')).id}?part=recovery`);
  await expect(page.getByText('No job replicates or backs up pbx1 any more.')).toBeVisible();
  await checkLooks(page, 'unprotected');
});

test('a file that is changed in the terminal comes back from a snapshot, by a download and by a rollback', async ({
  watch,
}) => {
  const page = await watch.open('/servers/pbx1?part=snapshots');
  await press(page, 'Upload a file');
  await dialog(page)
    .getByLabel('File', { exact: true })
    .setInputFiles({ name: 'dialplan', mimeType: 'text/plain', buffer: Buffer.from('it works') });
  await dialog(page).getByLabel('Path in the server').fill('/etc/');
  await submit(page, 'Upload');
  await press(page, 'Take a snapshot');
  await dialog(page).getByLabel('Label').fill('good');
  await submit(page, 'Take a snapshot');
  const labels = page.getByRole('table', { name: 'Snapshots' }).getByRole('rowheader');
  await expect(labels).toHaveText(['good']);

  await page.getByRole('link', { name: 'Terminal' }).click();
  // xterm.js sets a 24-bit colour through an inline style, and all else through style elements.
  await runInTerminal(
    page,
    String.raw`echo broken > /etc/dialplan; printf '\033[38;2;255;200;0m<b>%s\033[0m\n' $(cat /etc/dialplan)`,
    '<b>broken',
  );
  await expect(page.locator('.xterm-rows').getByText('<b>broken')).toHaveCSS('color', 'rgb(255, 200, 0)');
  await expect(page.locator('.xterm-rows')).toHaveCSS('font-size', '13px');
  await page.keyboard.type('exit 3\n');
  await expect(page.getByText('The shell has ended with exit code 3.')).toBeVisible();
  await checkLooks(page, 'terminal');

  await openPart(page, 'Recovery', 'Files and snapshots');
  await press(page, 'Download a file: good');
  expect(readFileSync(await (await download(page, '/etc/dialplan')).path(), 'utf8')).toBe('it works');
  await press(page, 'Roll back to good');
  await expect(dialog(page)).toContainText('Its present state is kept first');
  await submit(page, 'Roll back');
  await expect(page.getByText('Roll back pbx1: completed.')).toBeVisible();
  await expect(labels).toHaveText([/^before-rollback-/, 'good']);
  await checkLooks(page, 'snapshots');

  await page.getByRole('link', { name: 'Terminal' }).click();
  await press(page, 'Reconnect');
  await runInTerminal(page, 'cat /etc/dialplan; echo $((6 * 7)) > /dev/console', 'it works');
  await page.getByRole('link', { name: 'Output' }).click();
  await expect(page.getByRole('region', { name: 'Output' })).toContainText(/^42$/m, { useInnerText: true });
  await checkLooks(page, 'output');
});

test(
  'the terminal follows the window, gives a guest no link, and lets the keyboard leave',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/servers/pbx1?part=terminal');
    await runInTerminal(
      page,
      String.raw`printf '\033]8;;https://example.com\007%s\033]8;;\007\n' $((1111 * 3))`,
      '3333',
    );
    // A link would open a dialog of the browser, which fails the test.
    await page
      .locator('.xterm-rows')
      .getByText('3333')
      .click({ force: true, position: { x: 10, y: 8 } });
    await page.setViewportSize({ width: 800, height: 600 });
    const rows = page.locator('.xterm-rows > div');
    await expect.poll(() => rows.count()).toBeLessThan(24);
    await runInTerminal(page, 'echo size $(stty size)', `size ${await rows.count()} `);
    await page.keyboard.press('Shift+Tab');
    await expect(page.getByLabel('Screen reader mode')).toBeFocused();
  },
);

test(
  'a restart ends the shell; a backup gives one file, and replaces the state of its server',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/servers/pbx1?part=terminal');
    await write(page, 'PATCH', '/vps/pbx1', { grace_seconds: 2 });
    await runInTerminal(page, 'cat /etc/dialplan', 'it works');
    await press(page, 'Restart pbx1');
    await submit(page, 'Restart');
    await expect(page.getByText('Restart pbx1: completed.')).toBeVisible();
    await expect(page.getByRole('button', { name: 'Reconnect' })).toBeVisible();
    await screenshot(page, 'terminal-ended');

    await openPart(page, 'Recovery');
    const backups = page.getByRole('table', { name: 'Backups' });
    await backups.getByRole('button', { name: /^More about/ }).click();
    await backups.getByRole('button', { name: /^Download a file/ }).click();
    expect(readFileSync(await (await download(page, '/etc/passwd')).path(), 'utf8')).toMatch(/^root:/);
    await backups.getByRole('button', { name: /^Restore (?!test)/ }).click();
    await dialog(page).getByLabel('Restore as').selectOption('The state of pbx1 itself');
    await checkLooks(page, 'replace-form');
    await submit(page, 'Replace its state');
    await expect(page.getByText('Roll back pbx1: completed.')).toBeVisible();
    await page.getByRole('link', { name: 'Terminal' }).click();
    await press(page, 'Reconnect');
    await runInTerminal(page, 'cat /etc/dialplan', 'No such file');

    await openPart(page, 'Recovery', 'Files and snapshots');
    await press(page, 'Remove before-rollback-1');
    await submit(page, 'Remove');
    await expect(page.getByRole('table', { name: 'Snapshots' }).getByRole('rowheader')).toHaveText([
      'before-rollback-2',
      'good',
    ]);
  },
);

test(
  'the files of a server become an image, from which another server is made',
  EXTRA,
  async ({ watch }, { outputDir }) => {
    watch.expectError(/status of 404/);
    const page = await watch.open('/servers/pbx1?part=snapshots');
    await press(page, 'Download a file: good');
    await dialog(page).getByLabel('Path in the server').fill('/no/such/file');
    await press(page, 'Download');
    await expect(dialog(page).getByRole('alert')).toContainText('/no/such/file');
    await dialog(page).getByLabel('As a tar archive').check();
    const archive = `${outputDir}/root.tar`;
    await (await download(page, '/')).saveAs(archive);

    await openTab(page, 'Hosts', 'Images');
    await press(page, 'Add an image');
    await dialog(page).getByLabel('Name').fill('own');
    await dialog(page).getByLabel('Source').fill(archive);
    await checkLooks(page, 'image-form');
    await submit(page, 'Add');
    const images = page.getByRole('table', { name: 'Images' });
    await expect(images).toContainText(/own.*host1.*no customer/s);
    await press(page, 'Offer own');
    await dialog(page).getByLabel('Offer it to all customers').check();
    await submit(page, 'Save');
    await expect(images).toContainText('all customers');
    await openTab(page, 'Hosts', 'Networks');
    await press(page, 'Edit LAN');
    await dialog(page).getByLabel('Name servers').fill('10.77.0.53, 10.77.0.54');
    await submit(page, 'Save');
    await expect(page.getByRole('table', { name: 'Networks' })).toContainText('DNS 10.77.0.53, 10.77.0.54');
    await checkLooks(page, 'images');

    await page.getByRole('link', { name: 'Servers', exact: true }).click();
    await press(page, 'Create a server');
    await dialog(page).getByLabel('Name').fill('pbx3');
    await dialog(page).getByLabel('Template').selectOption('own');
    await dialog(page).getByLabel('Password of root').fill('seven herons');
    await dialog(page).getByLabel('Time zone').fill('Europe/Berlin');
    await dialog(page).getByLabel('Start it now').uncheck();
    await checkLooks(page, 'create-form');
    await submit(page, 'Create');
    await expect(servers(page).filter({ hasText: 'pbx3' })).toContainText('Stopped');
    expect((await read(page, '/vps/pbx3')).time_zone).toBe('Europe/Berlin');
    await openTab(page, 'Hosts', 'Images');
    await press(page, 'Remove own');
    await submit(page, 'Remove');
    await expect(images).toBeHidden();
  },
);

test(
  'the accounts of a new telephone system stay in sight until they are confirmed',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/servers');
    const { id, address } = await read(page, '/vps/pbx1');
    // Only a template from Debian's mirror has accounts, so the test answers for the host.
    const created = {
      log_index: 1,
      task: null,
      vps: id,
      accounts: [
        { number: '101', password: 'first-secret' },
        { number: '102', password: 'second-secret' },
      ],
      echo_number: '600',
    };
    await page.route('**/api/v1/vps', (route) => route.fulfill({ status: 202, json: created }));
    await press(page, 'Create a server');
    await dialog(page).getByLabel('Name').fill('phones');
    await expect(dialog(page).getByLabel('Template')).toHaveValue('lxc asterisk');
    await press(page, 'Create');
    const accounts = page.getByRole('dialog', { name: 'SIP accounts of phones' });
    await expect(accounts).toContainText(
      `Server: ${address} Account: 101 Password: first-secret Account: 102 Password: second-secret Echo number: 600`,
    );
    for (let presses = 0; presses < 3; presses += 1) await page.keyboard.press('Escape');
    await checkLooks(page, 'accounts');
    await press(page, 'Done');
    await expect(accounts).toBeHidden();
  },
);

test('a server gets a limit and an allowed address', async ({ watch }) => {
  const page = await watch.open('/servers/pbx1?part=limits');
  await press(page, 'Change the limits');
  await dialog(page).getByLabel('Processes').fill('2048');
  await submit(page, 'Save');
  await press(page, 'Change the filter');
  await dialog(page).getByLabel('Allowed addresses').fill('10.77.0.240/29');
  await submit(page, 'Save');
  await expect(page.getByRole('definition')).toContainText(['2,048', '10.77.0.240/29']);
  expect(await read(page, '/vps/pbx1')).toMatchObject({
    processes: 2048,
    allowed_addresses: ['10.77.0.240/29'],
  });
  await checkLooks(page, 'limits');
});

test('a forged address leads from the dashboard to the button that allows it', EXTRA, async ({ watch }) => {
  const page = await watch.open('/servers/pbx1?part=terminal');
  await runInTerminal(
    page,
    'ip address add 10.77.0.250/32 dev eth0; ping -c 1 -W 1 -I 10.77.0.250 10.77.0.1; echo $((7 * 11))th',
    '77th',
  );
  await expect
    .poll(async () => (await read(page, '/vps/pbx1')).filtered)
    .toContainEqual(expect.objectContaining({ value: '10.77.0.250' }));
  await page.goto('/');
  await loaded(page);
  // Other alerts may have pushed it into the folded part of the list.
  const need = page
    .locator('li')
    .filter({ hasText: 'pbx1 sends packets that the anti-spoofing filter does not allow.' });
  await page.goto((await need.locator('a', { hasText: 'See its filter' }).getAttribute('href')) ?? '');
  const row = page.getByRole('row', { name: /^Packets from the address 10\.77\.0\.250/ });
  await expect(row).toContainText('Dropped');
  await checkLooks(page, 'filtered');
  await row.getByRole('button').click();
  await submit(page, 'Allow');
  await expect(row).toBeHidden();
  expect((await read(page, '/vps/pbx1')).allowed_addresses).toContain('10.77.0.250');
});

test(
  'a customer sees the quotas, and is offered nothing that only the provider may do',
  EXTRA,
  async ({ watch }) => {
    watch.expectError(/status of (401|409)/);
    const page = await watch.open('/servers');
    const ben = { email: 'ben@example.com', password: 'seven herons on a wire' };
    await write(page, 'POST', '/partitions', { name: 'acme' });
    await write(page, 'POST', '/users', {
      email: 'ana@example.com',
      role: 'administrator',
      password: ben.password,
    });
    await write(page, 'POST', '/users', { ...ben, role: 'partition-admin', partitions: ['acme'] });
    await page.goto('/customers/acme?part=usage');
    await press(page, 'Quotas of acme');
    await dialog(page).getByLabel('Servers').fill('1');
    await checkLooks(page, 'quota-form');
    await submit(page, 'Save');

    await page.getByRole('link', { name: 'Servers', exact: true }).click();
    await press(page, 'Create a server');
    await dialog(page).getByLabel('Name').fill('shop');
    await dialog(page).getByLabel('Template').selectOption('lxc busybox');
    await dialog(page).getByLabel('Customer', { exact: true }).selectOption('acme');
    await dialog(page).getByLabel('Start it now').uncheck();
    const fold = dialog(page).getByText('Limits and filter');
    await fold.click();
    await dialog(page).getByLabel('Bandwidth').fill('fast');
    await fold.click();
    await press(page, 'Create');
    await expect(dialog(page).getByLabel('Bandwidth')).toBeFocused();
    await dialog(page).getByLabel('Bandwidth').fill('100');
    await submit(page, 'Create');
    await expect(servers(page).filter({ hasText: 'shop' })).toContainText('Stopped');

    const customer = await watch.open('/customers/acme', { storageState: { cookies: [], origins: [] } });
    await customer.getByLabel('E-mail').fill(ben.email);
    await customer.getByLabel('Password', { exact: true }).fill(ben.password);
    await press(customer, 'Sign in');
    await expect(customer.getByRole('definition').first()).toHaveText('1 of 1');
    await expect(customer.getByRole('button', { name: 'Quotas of acme' })).toBeHidden();
    await checkLooks(customer, 'quotas');
    await customer.goto('/servers/shop?part=network');
    await press(customer, 'Add an address');
    await expect(dialog(customer)).toContainText('only the provider chooses one');
    await expect(dialog(customer).getByRole('textbox')).toHaveCount(0);
    await submit(customer, 'Add');
    await expect(
      customer.getByRole('table', { name: 'Addresses of eth0' }).getByRole('rowheader'),
    ).toHaveCount(2);
    await expect(customer.getByRole('button', { name: 'Change the MAC address' })).toBeHidden();
    await customer.getByRole('link', { name: 'Limits and filter' }).click();
    await press(customer, 'Change the limits');
    await dialog(customer).getByLabel('Bandwidth').fill('');
    await press(customer, 'Save');
    await expect(dialog(customer).getByRole('alert')).toHaveText(
      'Bandwidth: only the provider can allow more than 100 Mbps.',
    );
    await dialog(customer).getByLabel('Bandwidth').fill('50');
    await submit(customer, 'Save');
    await expect(customer.getByRole('button', { name: 'Change the filter' })).toBeHidden();
    await choose(customer, 'Clone', 'shop');
    await expect(dialog(customer)).toContainText('only the provider chooses one');
    await press(customer, 'Clone');
    await expect(dialog(customer).getByRole('alert')).toContainText(
      'Over quota: the quota of acme for servers is 1',
    );

    await page.goto('/customers/acme?part=usage');
    await press(page, 'Quotas of acme');
    await dialog(page).getByLabel('Servers').fill('');
    await submit(page, 'Save');
    await expect(page.getByRole('definition').filter({ hasText: '1 of 100' })).toBeVisible();
  },
);

test('a network gets a VLAN, a range for its servers, and neighbours', EXTRA, async ({ watch }) => {
  const page = await watch.open('/servers');
  for (const name of ['bank', 'clinic']) await write(page, 'POST', '/partitions', { name });
  await page.goto('/networks');
  await press(page, 'Add a network');
  for (const [label, text] of Object.entries({
    Name: 'VOICE',
    Range: '10.78.0.0/24',
    Bridge: 'br0',
    VLAN: '20',
    'Addresses for servers': '10.78.0.20-10.78.0.99',
  })) {
    await dialog(page).getByLabel(label, { exact: true }).fill(text);
  }
  await dialog(page).getByLabel('Customer', { exact: true }).selectOption('bank');
  await dialog(page).getByLabel('clinic', { exact: true }).check();
  await checkLooks(page, 'network-form');
  await submit(page, 'Add');
  const row = page.getByRole('row', { name: /^VOICE/ });
  await expect(row).toContainText(/open to clinic.*Gives 10\.78\.0\.20-10\.78\.0\.99.*VLAN 20/s);
  await press(page, 'Edit VOICE');
  await dialog(page).getByLabel('Addresses for servers').fill('');
  await dialog(page).getByLabel('Its servers may reach the console').check();
  await submit(page, 'Save');
  await expect(row).toContainText(/open to clinic.*reaches the console/s);
  await expect(row).not.toContainText('Gives');
});

test(
  'a pool is added, grown and removed, and the overbooking decides what a host has left',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/servers');
    await page.goto('/storage');
    await press(page, 'Add a pool: host2');
    await expect(dialog(page).getByLabel('Location')).toHaveValue('loop');
    await dialog(page).getByLabel('Name').fill('spare');
    await dialog(page).getByLabel('Location').selectOption('existing');
    await dialog(page).getByLabel('Path').fill('/no/such/folder');
    await press(page, 'Add');
    await expect(dialog(page).getByRole('alert')).toContainText('The host has no such folder.');
    await dialog(page).getByLabel('Location').selectOption('loop');
    await dialog(page).getByLabel('Size').fill('256M');
    await checkLooks(page, 'pool-form');
    await submit(page, 'Add');
    const pool = page.getByRole('table', { name: 'Pools of host2' }).getByRole('row', { name: /^spare/ });
    await press(page, 'Grow spare on host2');
    await dialog(page).getByLabel('New size').fill('512M');
    await submit(page, 'Grow');
    await expect(page.getByText('spare has grown.')).toBeVisible();
    await expect(pool).toContainText(/free of [3-5]\d\d[.\d]*\sMiB/);
    await press(page, 'Remove spare on host2');
    await submit(page, 'Remove');
    await expect(pool).toBeHidden();

    await press(page, 'Change the overbooking');
    await dialog(page).getByLabel('Bookable memory').fill('100');
    await submit(page, 'Save');
    const cells = page
      .getByRole('table', { name: 'Memory of the hosts' })
      .getByRole('row', { name: /^host1/ })
      .getByRole('cell');
    await expect(cells.first()).toHaveText(/\d\s[GT]iB/);
    await expect(cells.nth(1)).toContainText(`of ${await cells.first().innerText()}`);
    await checkLooks(page, 'capacity');
  },
);

test('a deleted server comes back under another name', async ({ watch }) => {
  const page = await watch.open('/servers');
  await write(page, 'POST', '/vps?wait=60', { name: 'mistake', start: false });
  await write(page, 'DELETE', '/vps/mistake?wait=60', {});
  await page.goto('/servers?q=again');
  await expect(page.getByRole('table', { name: 'Deleted servers' })).toContainText('mistake');
  await checkLooks(page, 'deleted');
  await press(page, 'Bring mistake back');
  await dialog(page).getByLabel('Name').fill('again');
  await submit(page, 'Bring back');
  await expect(page.getByRole('table', { name: 'Deleted servers' })).toBeHidden();
  await expect(servers(page)).toContainText('again');
});
