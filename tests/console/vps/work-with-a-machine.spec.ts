/** A virtual machine from a disk, and its serial console. */

import { mkdtempSync, rmSync, writeFileSync, chmodSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { read, write } from '../support/api.ts';
import { checkLooks } from '../support/looks.ts';
import { EXTRA } from '../support/share.ts';
import { expect, test } from '../support/test.ts';

/** A boot sector that answers each byte on the serial console with the next one of the alphabet. */
const ECHO = [0xba, 0xfd, 0x03, 0xec, 0xa8, 0x01, 0x74, 0xf8, 0xba, 0xf8, 0x03, 0xec, 0xfe, 0xc0, 0xee, 0xeb, 0xef];

test.use({ actionTimeout: 60_000 });

test('a machine is made from a raw disk, and its serial console takes keys', EXTRA, async ({ watch }) => {
  const folder = mkdtempSync(join(tmpdir(), 'disk-'));
  const disk = Buffer.alloc(1 << 20);
  disk.set(ECHO);
  disk.set([0x55, 0xaa], 510);
  writeFileSync(join(folder, 'echo.raw'), disk);
  chmodSync(folder, 0o755);
  const page = await watch.open('/vps');
  await write(page, 'POST', '/storage/pools', { host: 'host2', name: 'disks', kind: 'qcow2' });
  await expect.poll(async () => JSON.stringify(await read(page, '/storage'))).toContain('"disks"');
  await page.getByRole('button', { name: 'Create a server' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Name').fill('appliance');
  await dialog.getByLabel('Template').selectOption('A virtual machine from a disk');
  await dialog.getByLabel('Disk', { exact: true }).fill(join(folder, 'echo.raw'));
  await dialog.getByLabel(/emulat/i).check();
  await dialog.getByLabel('User data').fill('#cloud-config');
  await dialog.getByLabel('Host', { exact: true }).selectOption('host2');
  await dialog.getByLabel('Network').selectOption('LAN');
  await dialog.getByLabel('Name').focus();
  await checkLooks(page, 'machine-form');
  await dialog.getByRole('button', { name: 'Create', exact: true }).click();
  await expect(dialog).toBeHidden();
  await expect.poll(() => read(page, '/vps/appliance')).toMatchObject({ booted: true, firmware: 'bios' });
  rmSync(folder, { recursive: true });

  await page.goto('/vps/appliance?part=terminal');
  await expect(page.getByText('Connected to the serial console of appliance.')).toBeVisible();
  // The BIOS empties the port when it sets it up.
  await expect(async () => {
    await page.keyboard.type('HAL');
    await expect(page.locator('.xterm-rows')).toContainText('IBM', { timeout: 2000 });
  }).toPass();
  await checkLooks(page, 'machine-console');
  await write(page, 'POST', '/vps/appliance/stop', { grace_seconds: 0 });
});
