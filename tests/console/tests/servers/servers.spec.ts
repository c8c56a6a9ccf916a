import { read } from '../../support/api.ts';
import { expect, test } from '../../support/test.ts';

test('a cluster without an engine service shows what is missing, and the command that brings it', async ({
  watch,
}) => {
  const page = await watch.open('/servers');
  const { missing } = await read(page, '/templates');
  expect(missing.what).toContain('engine service');
  await expect(page.getByText('There is no server yet.')).toBeVisible();
  await expect(
    page.getByText('Servers cannot run yet: Its engine service, which needs root, does not run.'),
  ).toBeVisible();
  await expect(page.getByRole('code')).toHaveText(missing.remedy);

  await page.getByRole('link', { name: 'See what each host has and lacks' }).click();
  const { items } = await read(page, '/storage');
  expect(items).not.toEqual([]);
  for (const { host, missing } of items) {
    const pools = page.getByRole('region', { name: `Pools of ${host.name}` });
    await expect(pools.getByRole('code').first()).toHaveText(missing.remedy);
    await expect(pools.getByRole('button', { name: 'Add a pool' })).toBeDisabled();
  }
});
