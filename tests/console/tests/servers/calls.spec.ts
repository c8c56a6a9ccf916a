import { read, write } from '../../support/api.ts';
import { checkLooks } from '../../support/looks.ts';
import { expect, loaded, test } from '../../support/test.ts';

const HOSTILE = `<img src=x onerror=alert(1)>${'x'.repeat(150)}`;

test('a number leads to why its call failed, and text from SIP stays text', async ({ watch }) => {
  const page = await watch.open('/');
  const at = new Date().toISOString();
  const call = {
    id: 'c1',
    at,
    from: HOSTILE,
    to: '030123456',
    state: 'failed',
    status: 404,
    ended_by: 'server',
    trunk: null,
    mos: null,
    blame: null,
    legs: [],
    server: null,
    system: '192.0.2.1',
  };
  const message = { at, micros: Date.now() * 1000, account: HOSTILE, label: `404 ${HOSTILE}`, text: HOSTILE };
  await page.route('**/api/v1/calls?number=30123456', (route) =>
    route.fulfill({ json: { items: [call], gaps: [{ code: 'host_away', host: 'host9', until: null }] } }),
  );
  await page.route('**/api/v1/calls/trace?system=192.0.2.1&call=c1', (route) =>
    route.fulfill({ json: { call, messages: [message], gaps: [] } }),
  );
  await loaded(page);
  await page.keyboard.press('Control+k');
  await page.keyboard.type('+49 30 123456');
  await page.getByRole('option', { name: 'Calls of +49 30 123456' }).click();
  await expect(page.getByText('host9 does not answer, so its records are missing.')).toBeVisible();
  await checkLooks(page, 'found-calls');
  await page.getByRole('link', { name: HOSTILE }).click();
  await expect(page.getByRole('region', { name: 'Result' })).toContainText('the number is unknown');
  await page.getByText(message.label).click();
  await expect(page.getByRole('group').getByText(HOSTILE, { exact: true })).toBeVisible();
  await checkLooks(page, 'failed-call');
});

test('a shorter retention is saved only after a question', async ({ watch }) => {
  const page = await watch.open('/settings/calls');
  await page.getByRole('button', { name: 'Change retention' }).click();
  await page.getByLabel('Days for SIP messages').fill('2');
  await page.getByRole('button', { name: 'Save' }).click();
  expect(await read(page, '/calls/settings')).toMatchObject({ message_days: 7 });
  await page.getByRole('button', { name: 'Save and erase' }).click();
  await expect(page.getByRole('definition')).toHaveText(['30 days', '2 days', '2 GiB']);
  await write(page, 'PATCH', '/calls/settings', { message_days: 7 });
});
