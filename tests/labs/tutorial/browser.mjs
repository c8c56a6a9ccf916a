// Chromium for reader.py. Each line of its input is an action as JSON, and is answered by one line.

import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const { chromium, expect } = createRequire(new URL('../../console/', import.meta.url))('@playwright/test');
const timeout = 600_000;
const browser = await chromium.launch({
  executablePath:
    process.env['PALISADE_CHROMIUM'] ?? ['/usr/bin/chromium-headless-shell', '/usr/bin/chromium'].find(existsSync),
  args: ['--disable-gpu', '--disable-quic'],
});
// A browser without a window has no page on which to accept a certificate.
const page = await browser.newPage({
  ignoreHTTPSErrors: true,
  locale: 'en-GB',
  reducedMotion: 'reduce',
  viewport: { width: 1200, height: 760 },
});
page.setDefaultTimeout(120_000);
const dialog = page.getByRole('dialog');
const front = async () => ((await dialog.isVisible()) ? dialog : page);
const field = (name) => page.getByLabel(name, { exact: true });

const actions = {
  open: async (url) => void (await page.goto(url)),
  async choose(name) {
    const [button, link] = ['button', 'link'].map((role) => page.getByRole(role, { name, exact: true }));
    await button.or(link).first().click();
  },
  type: (text, name) => field(name).fill(text),
  select: (label, name) => field(name).selectOption({ label }),
  note: () => dialog.locator('pre', { hasText: 'Server:' }).innerText(),
  see: (text) => expect(page.getByText(text)).toBeVisible({ timeout }),
  green: (count) => expect(page.locator('main section[data-tone=good]')).toHaveCount(count, { timeout }),
  async picture(file) {
    await page.mouse.move(0, 0);
    const input = await (await front()).screenshot({ animations: 'disabled' });
    execFileSync('pngquant', ['--force', '--nofs', '--strip', '--output', file, '-'], { input });
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...values] = JSON.parse(line);
  const answer = await actions[name](...values).then(
    (value) => ({ value }),
    async (error) => ({ error: `${error}\n${await page.locator('body').innerText()}` }),
  );
  console.log(JSON.stringify(answer));
}
await browser.close();
