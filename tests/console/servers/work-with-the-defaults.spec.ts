/**
 * The defaults, and a server's own settings. Runs last, because it has the cluster copy every
 * server.
 */

import { read, write } from '../support/api.ts';
import { englishOn } from '../support/english.ts';
import { checkLooks } from '../support/looks.ts';
import { EXTRA } from '../support/share.ts';
import { expect, loaded, test } from '../support/test.ts';

test('the page Failover switches copies on, and a server then says what the death of its host would mean', async ({
  watch,
}) => {
  const page = await watch.open('/recovery');
  const dialog = page.getByRole('dialog');
  const submit = async (name: string) => {
    await dialog.getByRole('button', { name, exact: true }).click();
    await expect(dialog).toBeHidden();
  };
  await loaded(page);
  const answer = page.getByRole('region', { name: 'Would we survive?' });
  await expect(answer.getByRole('list', { name: 'Gaps' })).toContainText('not replicated to another host');
  await checkLooks(page, 'failover-with-gaps');
  await page.getByRole('button', { name: 'Change the defaults' }).first().click();
  await dialog.getByLabel('Replication to another host').selectOption('Every 15 minutes');
  await expect(dialog.getByRole('status')).toContainText('replicated from now on:');
  await submit('Save');
  await expect
    .poll(async () => (await read(page, '/vps/pbx1')).survival.fate, { timeout: 120_000 })
    .toBe('fails_over');

  await page.goto('/servers/pbx1?part=recovery');
  const section = page.getByRole('region', { name: 'If its host dies' });
  await expect(section).toContainText(
    /If host\d dies now, this server starts by itself on host\d.*Every 15 minutes/s,
  );
  await loaded(page);
  await section.getByRole('button', { name: 'Replicate now' }).click();
  await expect(page.getByText('The replication of pbx1 has begun.')).toBeVisible();
  await expect.poll(async () => (await read(page, '/vps/pbx1')).task).toBeNull();
  await section.getByRole('button', { name: 'Change these settings' }).click();
  await dialog.getByLabel('Failover', { exact: true }).selectOption('Manual');
  await checkLooks(page, 'server-safety');
  await submit('Save');
  await expect(section).toContainText(/is down until you start it.*Manual \(own setting\)/s);
  await section.getByRole('switch', { name: 'Automatic failover', checked: false }).click();
  await expect(section.getByRole('switch')).toBeChecked();
  await expect(section).toContainText('starts by itself');

  await page.goto('/replication');
  const job = page.getByRole('table', { name: 'Jobs' }).getByRole('row', { name: /^default_copies/ });
  await expect(job).toContainText(/the cluster’s own job.*host chosen by the cluster/s);
  await job.getByRole('button', { name: /^More about/ }).click();
  await expect(job.getByRole('button')).toHaveText(['Run now', '', 'Pause']);
  await checkLooks(page, 'default-job');
  await write(page, 'PUT', '/readiness/defaults', { copy_every: 'off' });
});

test('the German pages of servers and customers have no English sentence', EXTRA, async ({ watch }) => {
  const page = await watch.open('/servers', { locale: 'de-DE' });
  const parts = 'overview attacks tasks phones calls recovery snapshots settings network limits'.split(' ');
  for (const path of [
    '/servers',
    ...parts.map((part) => `/servers/desk?part=${part}`),
    '/customers',
    '/customers/system',
  ]) {
    await page.goto(path);
    await loaded(page);
    await expect(page.locator('html')).toHaveAttribute('lang', /^de/);
    expect(await englishOn(page), path).toEqual([]);
  }
});
