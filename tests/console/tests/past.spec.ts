import { forward, read } from '../support/api.ts';
import { checkLooks } from '../support/looks.ts';
import { openTab } from '../support/menu.ts';
import { EXTRA } from '../support/share.ts';
import { expect, loaded, test } from '../support/test.ts';

test('the page shows how far the host has read its log, and then the alerts of that time', async ({
  watch,
}) => {
  const page = await watch.open('/account');
  const { as_of: at } = await read(page, '/summary');
  let isRead = false;
  await page.route('**/api/v1/summary?at=*', async (route) => {
    if (isRead) await route.fulfill({ response: await forward(route) });
    else await route.fulfill({ status: 503, json: { code: 'still_folding', folded: 30, upto: 120 } });
  });
  const alerts = page.waitForResponse((answer) => answer.url().includes(`/alerts?at=${at}`) && answer.ok());
  await page.goto(`/?at=${at}`);
  const progress = page.getByRole('progressbar', { name: 'The host is reading its log' });
  await expect(progress).toHaveAttribute('value', '0.25');
  isRead = true;
  await expect(progress).toBeHidden();
  await alerts;
  await expect(
    page.getByRole('region', { name: /^(Needs attention|Nothing (else )?needs you)/ }),
  ).toBeVisible();
});

test('users and tokens have a past, and the sessions say that they have none', EXTRA, async ({ watch }) => {
  const page = await watch.open('/account');
  const { as_of: at } = await read(page, '/summary');
  const responses = ['users', 'tokens'].map((list) =>
    page.waitForResponse((answer) => answer.url().includes(`/${list}?at=${at}`) && answer.ok()),
  );
  await page.goto(`/users?at=${at}`);
  const banner = page.getByRole('region', { name: 'You are looking at the past' });
  await expect(banner.getByLabel('Moment')).toBeVisible();
  await expect(page.getByRole('button', { name: 'Add a user' })).toHaveAttribute(
    'title',
    'Nothing can be changed in the past',
  );
  await checkLooks(page, 'past-users');
  await openTab(page, 'Settings', 'API tokens');
  await Promise.all(responses);
  await openTab(page, 'Settings', 'Sessions');
  await loaded(page);
  await expect(banner).toContainText('This page shows the present');
});
