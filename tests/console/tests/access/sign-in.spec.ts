import { oneTimePassword } from '../../support/environment.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, screenshot, test, watchFor } from '../../support/test.ts';

const SIGNED_OUT = { storageState: { cookies: [], origins: [] } };
const REFUSED = /status of (401|429)/;

/** Wrong passwords after which the host must have made the user wait. */
const MAX_ATTEMPTS = 8;

test('the requested page opens after signing in', async ({ watch }) => {
  watch.expectError(REFUSED);
  const page = await watch.open('/blocks?q=unlisted', SIGNED_OUT);
  await expect(page.getByText('palisade user')).toBeVisible();
  await screenshot(page, 'sign-in-light');
  await page.getByLabel('One-time password').fill(oneTimePassword());
  await page.getByRole('button', { name: 'Sign in' }).click();
  await expect(page.getByRole('heading', { name: 'Active blocks' })).toBeVisible();
  await expect(page.getByRole('searchbox')).toHaveValue('unlisted');

  await page.getByRole('button', { name: /^Account/ }).click();
  await page.getByRole('button', { name: 'Sign out' }).click();
  await expect(page.getByLabel('One-time password')).toBeVisible();
  await page.reload();
  await expect(page.getByLabel('One-time password')).toBeVisible();
});

test(
  'wrong passwords are refused and slowed down, and a correct one still works',
  EXTRA,
  async ({ watch }) => {
    watch.expectError(REFUSED);
    const page = await watch.open('/', SIGNED_OUT);
    const password = page.getByLabel('One-time password');
    const hadToWait = await watchFor(page.getByRole('button', { name: 'Sign in' }), /^Try again in/);
    await password.fill('not the password');
    await password.press('Enter');
    await expect(page.getByRole('alert')).toContainText('Wrong password');
    await expect(password).toHaveValue('');
    for (let attempt = 1; attempt < MAX_ATTEMPTS && !(await hadToWait()); attempt += 1) {
      await password.fill('not the password');
      await password.press('Enter');
      // A refused password is cleared. If the user must wait, the text stays.
      await expect.poll(async () => (await password.inputValue()) === '' || (await hadToWait())).toBe(true);
    }
    await expect.poll(hadToWait).toBe(true);
    await screenshot(page, 'sign-in-back-off');
    await expect(page.getByRole('button', { name: 'Sign in' })).toHaveAttribute('aria-disabled', 'false', {
      timeout: 30_000,
    });
    await password.fill(oneTimePassword());
    await password.press('Enter');
    await expect(page.getByRole('heading', { name: 'Overview' })).toBeVisible();
  },
);

test('the sign-in speaks the language of the browser, and fits a phone', async ({ watch }) => {
  watch.expectError(REFUSED);
  const page = await watch.open('/', {
    ...SIGNED_OUT,
    locale: 'de-DE',
    viewport: { width: 390, height: 844 },
  });
  await expect(page.getByLabel('E-Mail')).toBeFocused();
  await expect(page.getByLabel('Einmalpasswort')).toBeInViewport();
  await page.getByRole('button', { name: 'Anmelden' }).click();
  await expect(page.getByRole('alert')).toHaveText('Geben Sie zuerst das Passwort ein.');
  expect(
    await page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth),
  ).toBe(0);
  await screenshot(page, 'sign-in-phone-de');
});
