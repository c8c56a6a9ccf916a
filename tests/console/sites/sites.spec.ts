/** What leaves the cluster: replicas at a site, exports, and backups in a repository. */

import { execSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import type { Page } from '@playwright/test';
import { ONCE, read, write } from '../support/api.ts';
import { checkLooks } from '../support/looks.ts';
import { expect, loaded, test, type Watch } from '../support/test.ts';

const {
  PALISADE_SITE: SITE = '',
  PALISADE_SITE_PASSWORD: PASSWORD = '',
  PALISADE_REPOSITORY: REPOSITORY = '',
} = process.env;

async function press(page: Page, name: string): Promise<void> {
  await loaded(page);
  await page.getByRole('button', { name, exact: true }).last().click();
}

async function openSite(watch: Watch): Promise<Page> {
  const page = await watch.open(`${SITE}/theme.js`, { baseURL: SITE, storageState: undefined });
  const password = execSync(PASSWORD, { encoding: 'utf8' }).trimEnd().split('\n').at(-1)?.trim();
  await expect(await page.request.post('/api/v1/session', { data: { password }, headers: ONCE })).toBeOK();
  await page.goto('/sites');
  return page;
}

test('a site is paired, drills, takes over and gives the server back', async ({ watch }) => {
  const site = await openSite(watch);
  const source = await watch.open('/sites');
  await checkLooks(source, 'sites-none');
  await press(site, 'Invite a source');
  await site.getByRole('dialog').getByLabel('Name', { exact: true }).fill('main');
  await site.getByLabel('Quota').fill('500G');
  await checkLooks(site, 'site-invite');
  await press(site, 'Make the invitation');
  const invitation = await site.getByText(/^S1\./).innerText();
  await press(source, 'Add a site');
  await source.getByRole('dialog').getByLabel('Name', { exact: true }).fill('offsite');
  await source.getByLabel('Invitation').fill(invitation);
  await press(source, 'Add');
  await expect(source.getByRole('dialog')).toBeHidden();

  await source.goto('/sites/offsite?part=replication');
  await press(source, 'Add a replication job');
  await source.getByRole('dialog').getByLabel('Name').fill('geo');
  await press(source, 'Measure the link');
  await expect(source.getByRole('dialog').getByRole('status')).toContainText('offsite');
  await checkLooks(source, 'site-job');
  await press(source, 'Add');
  await expect(source.getByRole('dialog')).toBeHidden();
  await write(source, 'POST', '/schedules/geo/runs', {});
  await expect.poll(async () => (await read(site, '/sites/main/points')).items).toHaveLength(1);

  await site.goto('/sites/main');
  await press(site, 'Restore test pbx1');
  await expect.poll(async () => (await read(site, '/sites/main')).servers[0].check?.state).toBe('passed');
  await press(site, 'Map LAN');
  await site.getByLabel('Network in this cluster').selectOption({ value: 'SPARE' });
  await press(site, 'Map');
  await expect(site.getByRole('dialog')).toBeHidden();
  await checkLooks(site, 'source');
  await press(site, 'Take over pbx1');
  await site.getByLabel('I know that they are off at main').check();
  await site.getByLabel('Type main to go on').fill('main');
  await checkLooks(site, 'site-takeover');
  await press(site, 'Take over');
  await expect.poll(async () => (await read(site, '/vps')).items[0]?.state).toBe('running');

  await source.goto('/sites/offsite');
  await expect(source.getByText('offsite has taken over 1 server of this cluster.')).toBeVisible();
  await checkLooks(source, 'site');
  await press(source, 'Fail back pbx1');
  await checkLooks(source, 'site-failback');
  await press(source, 'Fail back');
  await expect.poll(() => read(source, '/vps/pbx1')).toMatchObject({ state: 'running', taken_over_by: null });
  await source.goto('/sites');
  await checkLooks(source, 'sites');
});

test('an export is imported again, and a new repository shows its password once', async ({ watch }) => {
  const page = await watch.open('/servers');
  const dialog = page.getByRole('dialog');
  const archive = await page.request.get('/api/v1/vps/pbx1/export', { headers: ONCE, timeout: 120_000 });
  const path = test.info().outputPath('pbx1.tar.zst');
  await writeFile(path, await archive.body());
  await press(page, 'Import');
  await dialog.getByLabel('File', { exact: true }).setInputFiles(path);
  await dialog.getByLabel('Name', { exact: true }).fill('twin');
  await checkLooks(page, 'import');
  await press(page, 'Import');
  await expect(dialog).toBeHidden();
  await expect.poll(async () => (await read(page, '/vps/twin')).state).toBe('running');

  await page.goto('/backups');
  await press(page, 'Add a dataset');
  await dialog.getByLabel('Name', { exact: true }).fill('cloud');
  await dialog.getByLabel('Keep the backups in').selectOption('s3');
  await checkLooks(page, 'repository-form');
  await dialog.getByLabel('Keep the backups in').selectOption('folder');
  await dialog.getByLabel('Repository', { exact: true }).fill(REPOSITORY);
  await dialog.getByRole('combobox', { name: 'Pool' }).last().selectOption({ index: 1 });
  await press(page, 'Add');
  await expect(dialog).toContainText('Keep this password outside the cluster');
  await expect(dialog).toContainText('The repository of cloud is open, with 0 backups.');
  await checkLooks(page, 'repository-password');
});
