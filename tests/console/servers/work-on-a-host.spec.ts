/**
 * Failover and maintenance. Runs after the other files, because a drain moves their servers too.
 */

import { read, write } from '../support/api.ts';
import { checkLooks } from '../support/looks.ts';
import { EXTRA } from '../support/share.ts';
import { expect, test } from '../support/test.ts';

test(
  'a short cycle proposes the automatic failover, and a drained host gets its server back',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/servers');
    const dialog = page.getByRole('dialog');
    const press = (name: string) => page.getByRole('button', { name, exact: true }).last().click();
    const submit = async (name: string) => {
      await dialog.getByRole('button', { name, exact: true }).click();
      await expect(dialog).toBeHidden();
    };
    await write(page, 'POST', '/vps', { name: 'depot', host: 'host2', network: 'LAN', grace_seconds: 1 });
    await expect.poll(async () => (await read(page, '/vps/depot')).state).toBe('running');

    await page.goto('/replication');
    await press('Add a replication job');
    const cycle = dialog.getByRole('combobox', { name: 'Interval' });
    const mode = (name: string) => dialog.getByRole('radio', { name: new RegExp(`^${name}`) });
    await expect(mode('As set')).toBeChecked();
    await cycle.selectOption('Every 5 minutes');
    await expect(mode('Automatic')).toBeChecked();
    await expect(dialog).toContainText('up to 5 minutes of writes (RPO), and the calls in progress');
    await mode('As set').check();
    await cycle.selectOption('Every minute');
    await expect(mode('As set')).toBeChecked();
    await mode('Automatic').check();
    await dialog.getByLabel('Name').fill('standby');
    await dialog.getByLabel('To host').selectOption('host1');
    await dialog.getByRole('combobox', { name: 'Servers' }).selectOption('Chosen servers');
    await dialog.getByLabel('depot').check();
    await dialog.getByLabel('Maximum age').fill('soon');
    await press('Measure the link');
    await expect(dialog.getByRole('alert')).toContainText('“soon” is not a time');
    await dialog.getByLabel('Maximum age').fill('20m');
    await press('Measure the link');
    await expect(dialog.getByRole('status')).toContainText('The link from host2 to host1');
    await checkLooks(page, 'failover-form');
    await submit('Add');
    const job = page.getByRole('row', { name: /^standby/ });
    await expect(job).toContainText(/Automatic\s+from a recovery point up to 20 min old/);
    await press('More about standby');
    await press('Edit standby');
    await dialog.getByLabel('Maximum age').fill('');
    await submit('Save');
    await expect(job).toContainText('up to 1 h 2 min old');

    await page.goto(`/hosts/${(await read(page, '/vps/depot')).host.id}`);
    const badge = page.getByRole('definition').getByText('draining');
    await press('Drain');
    await dialog.getByLabel('Deadline').fill('5s');
    await submit('Drain');
    await expect(badge).toBeVisible();
    await expect(
      page
        .getByRole('list', { name: 'Progress of the drain' })
        .getByRole('listitem')
        .filter({ hasText: 'depot' }),
    ).toContainText(/Moved\s+→\shost1/);
    await checkLooks(page, 'drain');
    await press('Undrain');
    await dialog.getByLabel('Deadline').fill('5s');
    await submit('Undrain');
    await expect(badge).toBeHidden();
    await expect
      .poll(() => read(page, '/vps/depot'))
      .toMatchObject({ state: 'running', host: { name: 'host2' } });
  },
);

test('a server is taken over, and its host gets it back', EXTRA, async ({ watch }) => {
  const page = await watch.open('/servers');
  const dialog = page.getByRole('dialog');
  const depot = await read(page, '/vps/depot');
  const runsOn = (name: string) =>
    expect.poll(() => read(page, '/vps/depot')).toMatchObject({ state: 'running', host: { name } });
  await page.goto('/servers/depot?part=recovery');
  await page
    .getByRole('button', { name: /^Take over/ })
    .first()
    .click({ timeout: 90_000 });
  await dialog.getByLabel(/^Type \w+ to go on/).fill('depot');
  await checkLooks(page, 'takeover');
  await dialog.getByRole('button', { name: 'Take over', exact: true }).click();
  await runsOn('host1');

  await page.goto(`/hosts/${depot.host.id}`);
  await page.getByRole('button', { name: 'Fail its servers back' }).click({ timeout: 60_000 });
  await checkLooks(page, 'failback');
  await dialog.getByRole('button', { name: 'Fail back', exact: true }).click();
  await runsOn('host2');
});
