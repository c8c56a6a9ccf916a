/** Virtual machines from a disk and from an ISO, with serial console and screen. */

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync, chmodSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { read, write } from '../support/api.ts';
import { checkLooks } from '../support/looks.ts';
import { EXTRA } from '../support/share.ts';
import { expect, test } from '../support/test.ts';

/** A boot sector that answers each byte on the serial console with the next one of the alphabet. */
const ECHO = [
  0xba, 0xfd, 0x03, 0xec, 0xa8, 0x01, 0x74, 0xf8, 0xba, 0xf8, 0x03, 0xec, 0xfe, 0xc0, 0xee, 0xeb, 0xef,
];

/**
 * A boot sector that prints the text behind it, and then shows each key and sends it to the serial
 * console.
 */
const INSTALLER = [
  0x31, 0xc0, 0x8e, 0xd8, 0xbe, 0x20, 0x7c, 0xac, 0x84, 0xc0, 0x74, 0x06, 0xb4, 0x0e, 0xcd, 0x10, 0xeb, 0xf5,
  0x30, 0xe4, 0xcd, 0x16, 0xba, 0xf8, 0x03, 0xee, 0xb4, 0x0e, 0xcd, 0x10, 0xeb, 0xf2,
];

test.use({ actionTimeout: 60_000 });

test('a machine is made from a raw disk, and its serial console takes keys', EXTRA, async ({ watch }) => {
  const folder = mkdtempSync(join(tmpdir(), 'disk-'));
  const disk = Buffer.alloc(1 << 20);
  disk.set(ECHO);
  disk.set([0x55, 0xaa], 510);
  writeFileSync(join(folder, 'echo.raw'), disk);
  chmodSync(folder, 0o755);
  const page = await watch.open('/servers');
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

  await page.goto('/servers/appliance?part=terminal');
  await expect(page.getByText('Connected to the serial console of appliance.')).toBeVisible();
  // The BIOS empties the port when it sets it up.
  await expect(async () => {
    await page.keyboard.type('HAL');
    await expect(page.locator('.xterm-rows')).toContainText('IBM', { timeout: 2000 });
  }).toPass();
  await checkLooks(page, 'machine-console');
  await write(page, 'POST', '/vps/appliance/stop', { grace_seconds: 0 });
});

test('a machine boots from an ISO, and its screen takes keys', EXTRA, async ({ watch }) => {
  const folder = mkdtempSync(join(tmpdir(), 'iso-'));
  mkdirSync(join(folder, 'cd'));
  writeFileSync(
    join(folder, 'cd/sector'),
    Buffer.concat([Buffer.from(INSTALLER), Buffer.from('\r\nThe installer asks for a name: ')], 512),
  );
  execFileSync(
    'xorriso',
    [
      '-as',
      'mkisofs',
      '-quiet',
      '-o',
      'small.iso',
      '-b',
      'sector',
      '-no-emul-boot',
      '-boot-load-size',
      '1',
      'cd',
    ],
    { cwd: folder, stdio: 'ignore' },
  );
  chmodSync(folder, 0o755);
  const page = await watch.open('/servers');
  await write(page, 'POST', '/storage/pools', { host: 'host1', name: 'installed', kind: 'qcow2' });
  await expect.poll(async () => JSON.stringify(await read(page, '/storage'))).toContain('"installed"');
  await write(page, 'POST', '/images', { name: 'small', source: join(folder, 'small.iso'), host: 'host1' });
  await expect.poll(async () => JSON.stringify(await read(page, '/images'))).toContain('"small"');
  rmSync(folder, { recursive: true });
  await page.getByRole('button', { name: 'Create a server' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Name').fill('installed');
  await dialog.getByLabel('Template').selectOption('small (ISO)');
  await dialog.getByLabel('Size of the empty disk').fill('64M');
  await dialog.getByLabel(/emulat/i).check();
  await dialog.getByLabel('Host', { exact: true }).selectOption('host1');
  await dialog.getByLabel('Network').selectOption('LAN');
  await dialog.getByLabel('Name').focus();
  await checkLooks(page, 'machine-iso-form');
  await dialog.getByRole('button', { name: 'Create', exact: true }).click();
  await expect(dialog).toBeHidden();
  await expect.poll(() => read(page, '/vps/installed')).toMatchObject({ booted: true, iso: 'small' });

  await page.goto('/servers/installed?part=screen');
  await expect(page.getByText('Connected to the screen of installed.')).toBeVisible();
  const picture = () =>
    page
      .locator('canvas')
      .evaluate((canvas: HTMLCanvasElement) => `${canvas.width} ${canvas.toDataURL().length}`);
  await expect.poll(picture).toMatch(/^720 /);
  // The BIOS takes the keys that come before the boot.
  await expect(async () => {
    await page.keyboard.type('pbx1 ', { delay: 30 });
    await expect
      .poll(() => page.evaluate(async () => (await fetch('/api/v1/vps/installed/logs')).text()), {
        timeout: 3000,
      })
      .toContain('pbx1 ');
  }).toPass();
  await checkLooks(page, 'machine-screen');
  await page.keyboard.press('Shift+Tab');
  await expect(page.getByRole('button', { name: 'Send Ctrl+Alt+Del' })).toBeFocused();
  expect(JSON.stringify(await read(page, '/audit'))).toContain('The screen of');

  const menu = page.getByRole('button', { name: 'More about installed' });
  await menu.click();
  await page.getByRole('button', { name: /^Move/ }).click();
  await expect(dialog.getByLabel(/Use live migration/)).toBeChecked();
  await checkLooks(page, 'machine-move');
  await page.keyboard.press('Escape');
  await menu.click();
  await page.getByRole('button', { name: /^Eject the ISO/ }).click();
  await menu.click();
  await expect(page.getByRole('button', { name: /^Eject the ISO/ })).toBeHidden();
  await write(page, 'POST', '/vps/installed/stop', { grace_seconds: 0 });
  await expect(page.getByText('The connection to installed was lost.')).toBeVisible();
});
