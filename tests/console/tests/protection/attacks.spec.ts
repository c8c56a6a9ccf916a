import { get } from '../../support/api.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, loaded, screenshot, test } from '../../support/test.ts';

test('an attack opens in place, with the keyboard too, and stays open after a reload', async ({ watch }) => {
  const page = await watch.open('/attacks');
  const attack = page.getByRole('button', { name: /^Details of this attack/ }).first();
  await attack.focus();
  await page.keyboard.press('Enter');
  await expect(page).toHaveURL(/open=\d+-\d+/);
  await expect(page.getByText('First line')).toBeVisible();
  await screenshot(page, 'attack-open');
  await page.reload();
  await expect(page.getByText('First line')).toBeVisible();
  const fact = (name: string) => page.locator('dl > div').filter({ hasText: name }).getByRole('definition');
  await expect(fact('Geo protection')).toHaveText(/^(on|off)$/);
  for (const name of ['Palisade version', 'Kernel version']) await expect(fact(name)).toHaveText(/^\d+\.\d+/);
  const entry = page.getByRole('link', { name: 'Show this one' });
  await expect(entry).toHaveAttribute('href', /^\/events\?since=(\d+)&until=\1$/);
});

test(
  'an example of the help searches, and a mistake in the search is explained',
  EXTRA,
  async ({ watch }) => {
    watch.expectError(/status of 400/);
    const page = await watch.open('/attacks');
    // The examples change when the list arrives.
    await loaded(page);
    await page.getByText(/^Search by field/).click();
    await page.getByRole('link', { name: /^type:/ }).click();
    await expect(page.getByRole('searchbox')).toHaveValue(/^type:[A-Z]+$/);
    await page.getByRole('searchbox').fill('nothing:here');
    await expect(page.getByRole('alert')).toContainText('no field is called that');
    await page.getByRole('searchbox').fill('');
    await expect(page.getByRole('alert')).toBeHidden();
  },
);

test('the file has exactly the attacks that the filters find', EXTRA, async ({ watch }) => {
  const page = await watch.open('/attacks?type=REGISTER&range=24h');
  const total = page.getByText(/^[\d,]+ attacks?$/);
  await expect(total).toBeVisible();
  const found = Number((await total.innerText()).replaceAll(/\D/g, ''));
  const file = await page.getByRole('link', { name: 'Export these attacks as JSON' }).getAttribute('href');
  const attacks = (await (await get(page.request, file ?? '')).json()) as { type: string }[];
  expect(attacks.length).toBe(found);
  expect(new Set(attacks.map(({ type }) => type))).toEqual(new Set(['REGISTER']));
});

test(
  'the most attacked system is two clicks away from its attacks and their file',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/attacks?range=7d');
    await loaded(page);
    await page.getByRole('link', { name: 'By telephone system' }).click();
    const max = page.getByRole('row').nth(1);
    await expect(max.getByRole('link', { name: /^Export the attacks on/ })).toHaveAttribute(
      'href',
      /format=csv/,
    );
    await screenshot(page, 'attacks-by-system');
    await max.getByRole('link').first().click();
    await expect(page).toHaveURL(/range=7d.*q=to%3A/);
    await expect(page.getByRole('button', { name: /^Details of this attack/ }).first()).toBeVisible();
  },
);
