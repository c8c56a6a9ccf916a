// Opens the console without an exception for its certificate: node browser.mjs refuse|look|manage URL
// Standard input has the one-time password, as JSON.
import { existsSync, readFileSync } from 'node:fs';
import { chromium, expect as plain } from '../../console/node_modules/@playwright/test/index.mjs';

const [step, url] = process.argv.slice(2);
const expect = plain.configure({ timeout: 180_000 });
const browser = await chromium.launch({ executablePath: ['/usr/bin/chromium-headless-shell', '/usr/bin/chromium'].find(existsSync) });
const page = await browser.newPage({ baseURL: url });
const dialog = page.getByRole('dialog');
const click = (name, within = page) => within.getByRole('button', { name, exact: true }).click();
const row = (name) => page.getByRole('row', { name: new RegExp(`^${name}`) });

async function add(name) {
  await click('Add a certificate');
  await dialog.getByLabel('DNS name').fill(name);
  await dialog.getByLabel('Name of the server').fill('pbx');
  await click('Add', dialog);
}

if (step === 'refuse') {
  await expect(page.goto('/')).rejects.toThrow('ERR_CERT');
} else {
  await page.goto('/certificates');
  await page.locator('input[name=one-time]').fill(JSON.parse(readFileSync(0, 'utf8')).password);
  await page.keyboard.press('Enter');
  await expect(row('console.example.com')).toContainText('Issued');
}
if (step === 'manage') {
  await click('Choose the CA');
  await dialog.getByLabel('Contact address').fill('other@example.com');
  await click('Save', dialog);
  await expect(page.getByText('other@example.com')).toBeVisible();
  await add('pbx.example.com');
  await expect(row('pbx.example.com')).toContainText('Installed');
  await add('blocked.example.com');
  await expect(row('blocked.example.com')).toContainText('rejectedIdentifier');
  await click('Remove blocked.example.com');
  await click('Remove', dialog);
  await expect(row('pbx.example.com')).toContainText('Installed');
  await page.goto('/partitions/bank?part=usage');
  await click('Give names');
  await dialog.getByRole('textbox').fill('*.bank.example.com\n');
  await click('Save', dialog);
  await expect(dialog).toBeHidden();
}
await browser.close();
