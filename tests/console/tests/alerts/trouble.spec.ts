import type { Page, Route } from '@playwright/test';
import { anAlert, withAlerts } from '../../support/alerts.ts';
import { forward } from '../../support/api.ts';
import { englishOn } from '../../support/english.ts';
import { checkFitsPhone, checkLooks } from '../../support/looks.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, loaded, screenshot, test } from '../../support/test.ts';

const FATES = [
  { fate: 'moved', to: { id: '3', name: 'h3' }, point_age_seconds: 31 },
  { fate: 'needs_person', point_age_seconds: 635 },
  { fate: 'needs_person', point_age_seconds: 134, hold: 'no_room' },
];
const affected = Array.from({ length: 200 }, (_, n) => ({
  server: { id: `v${n}`, name: `dental-care-${n}-pbx` },
  partition: `dental-care-${n}`,
  to: null,
  hold: null,
  ...(FATES[n] ?? { fate: 'no_point', point_age_seconds: null }),
}));
const DEAD_HOST = anAlert('host-inactive', 'a long sentence', 'host', {
  severity: 'critical',
  subject: { type: 'host', id: '2', name: 'h2' },
  servers: affected.map(({ server }) => server),
  affected,
});

/** Answers that the cluster has this console's host and one other. */
async function withOtherHost(page: Page, change: object): Promise<void> {
  await page.route('**/api/v1/cluster', async (route) => {
    const response = await forward(route);
    const cluster = (await response.json()) as { hosts: { this: boolean }[] };
    const thisHost = cluster.hosts.find((host) => host.this);
    const other = { ...thisHost, role: 'follower', this: false, ...change };
    await route.fulfill({ response, json: { ...cluster, hosts: [thisHost, other] } });
  });
}

test('a dead host with 200 servers is a headline, a button and a table, also on a phone', async ({
  watch,
}) => {
  const page = await watch.open('about:blank');
  await withAlerts(page, [DEAD_HOST]);
  await page.route('**/api/v1/hosts/2/servers', (route) => route.fulfill({ json: { here: 199 } }));
  await page.goto('/');
  const alert = page.getByRole('list', { name: 'Alerts' }).getByRole('listitem');
  await expect(alert).toContainText('h2 is down. 1 server is back, 2 wait for you, 197 have no replica.');
  await expect(alert).not.toContainText('a long sentence');
  const rows = alert.getByRole('table', { name: 'Affected servers' }).locator('tbody tr');
  await expect(rows).toHaveText([
    /Waits for you.*10 min/s,
    /no host has room/,
    /No replica/,
    /No replica/,
    /No replica/,
  ]);
  await checkLooks(page, 'dead-host');

  // The mail links to this page. The size is what a phone's own bars leave of 390 by 844.
  await page.setViewportSize({ width: 390, height: 664 });
  for (const part of [
    alert.getByText('h2 is down.'),
    alert.getByRole('button', { name: 'Take over its servers' }),
    rows.nth(1),
  ])
    await expect(part).toBeInViewport({ ratio: 1 });
  expect(await page.evaluate(() => scrollY)).toBe(0);
  await alert.getByRole('button', { name: 'Show all 200 affected servers' }).click();
  await expect(rows).toHaveCount(200);
  await expect(rows.last()).toContainText('Back on h3');
  await checkFitsPhone(page, 'dead-host-unfolded');
});

test('German words a dead host without English, and offers other details once', EXTRA, async ({ watch }) => {
  const page = await watch.open('about:blank', { locale: 'de' });
  const old = ['h1', 'h3'].map((name) =>
    anAlert('countries', `${name}: of June`, 'host', { id: name, subject: { type: 'host', id: name, name } }),
  );
  await withAlerts(page, [DEAD_HOST, ...old]);
  await page.route('**/api/v1/hosts/2/servers', (route) => route.fulfill({ json: { here: 199 } }));
  await page.goto('/');
  await expect(
    page.getByText('h2 ist ausgefallen. 1 Server läuft wieder, 2 warten auf Sie, 197 haben kein Replikat.'),
  ).toBeVisible();
  await checkLooks(page, 'dead-host-german');
  expect(await englishOn(page)).toEqual([]);
  await page.getByRole('button', { name: 'Einzelheiten auf Englisch' }).click();
  await expect.poll(() => englishOn(page)).toEqual(['h1: of June', 'h3: of June']);
});

test('an alert is dismissed after a question that says what that means', async ({ watch }) => {
  const page = await watch.open('about:blank');
  const open = [anAlert('trunk-unregistered', 'a trunk is gone', 'system', { dismissible: true })];
  await withAlerts(page, open);
  await page.route('**/api/v1/alerts/trunk-unregistered/dismissal', (route) => {
    if (route.request().method() === 'POST') open.pop();
    return route.fulfill({ json: { log_index: 1 } });
  });
  await page.goto('/');
  await loaded(page);
  await page.getByRole('button', { name: /^Dismiss: A trunk of host1/ }).click();
  const dialog = page.getByRole('dialog', { name: 'Dismiss this alert?' });
  await expect(dialog).toContainText('The alert comes back if the failure is seen again.');
  await dialog.getByRole('button', { name: 'Dismiss' }).click();
  await expect(page.getByRole('heading', { name: 'Nothing needs you' })).toBeVisible();
});

test('a console whose host is silent turns grey, links to the other hosts, and recovers', async ({
  watch,
}) => {
  const page = await watch.open('about:blank');
  await page.clock.install();
  await withOtherHost(page, { id: '99', name: 'h9', address: '192.0.2.9:7400' });
  // The stream of a dead machine neither ends nor says anything.
  let streams = 0;
  await page.route('**/api/v1/events?*', () => void (streams += 1));
  await page.goto('/dashboard?range=1h');
  await expect(page.getByRole('list', { name: 'Hosts' })).toContainText('h9');
  await loaded(page);

  let held: Route[] | null = [];
  await page.route(/\/api\/v1\/(?!events)|\/theme\.js$/, (route) => held?.push(route) ?? route.fallback());
  const notice = page.getByText(/has not answered since \d/);
  // An answer that was already on its way starts the ten seconds again.
  await expect(async () => {
    await page.clock.runFor(10_000);
    await expect(notice).toBeVisible({ timeout: 1000 });
  }).toPass();
  await expect(page.getByRole('main')).toHaveCSS('filter', 'grayscale(1)');
  await expect(page.getByRole('banner')).toContainText('No answer');
  await expect(page.getByRole('link', { name: 'Console of h9' })).toHaveAttribute(
    'href',
    `https://192.0.2.9:${new URL(page.url()).port}/dashboard?range=1h`,
  );
  await screenshot(page, 'silent-host');
  await checkFitsPhone(page, 'silent-host');

  const waiting = held;
  const before = streams;
  held = null;
  for (const route of waiting) void route.fallback();
  await expect(notice).toBeHidden();
  await expect(page.getByRole('main')).toHaveCSS('filter', 'none');
  await expect.poll(() => streams).toBeGreaterThan(before);
});

test('on other pages, the notice of a dead host speaks of its servers', EXTRA, async ({ watch }) => {
  const page = await watch.open('about:blank');
  await withAlerts(page, [DEAD_HOST]);
  await withOtherHost(page, { id: '2', name: 'h2', status: 'inactive' });
  // The stream would bring the real hosts back.
  await page.route('**/api/v1/events?*', () => {});
  await page.goto('/blocks');
  await expect(page.getByRole('status').filter({ hasText: 'h2 does not answer.' })).toContainText(
    '1 server is back, 2 wait for you, 197 have no replica.',
  );
});
