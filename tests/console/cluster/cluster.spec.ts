import type { Page } from '@playwright/test';
import { forward, read } from '../support/api.ts';
import { openTab } from '../support/menu.ts';
import { blockByHand, expect, rowOf, test } from '../support/test.ts';
import { HOSTS, open, signIn, type Host } from './hosts.ts';

const [first, second, third] = HOSTS as [Host, Host, Host];

/** The time at which a text appears in the page: locators look too seldom to measure it. */
function appearance(page: Page, text: string): Promise<number> {
  return page.evaluate(
    (text) =>
      new Promise<number>((resolve) => {
        const observer = new MutationObserver(() => {
          if (!document.querySelector('main')?.textContent?.includes(text)) return;
          observer.disconnect();
          resolve(Date.now());
        });
        observer.observe(document.body, { subtree: true, childList: true, characterData: true });
      }),
    text,
  );
}

test('a new cluster invites to the first run until somebody has applied it', async ({ watch }) => {
  const owner = await open(watch, first, '/setup?step=summary');
  await expect.poll(() => read(owner, '/settings/firewall')).toMatchObject({ block_scope: 'servers' });
  const other = await open(watch, second, '/');
  const invitation = other.getByText('Palisade runs with its standard settings.');
  await expect(invitation).toBeVisible();
  await owner.reload();
  await owner.getByRole('button', { name: 'Apply' }).click();
  await expect(invitation).toBeHidden();
});

test('a block made at one host shows at the others without a reload', async ({ watch }) => {
  const actor = await open(watch, first, '/blocks');
  const readers = [
    await open(watch, second, '/dashboard'),
    await open(watch, third, '/blocks?q=198.51.100.41'),
  ];
  for (const reader of readers) await expect(reader.getByText('Live', { exact: true })).toBeVisible();
  const shown = readers.map((reader) => appearance(reader, '198.51.100.41'));
  const sent = actor.waitForRequest((request) => request.method() === 'POST');
  await blockByHand(actor, '198.51.100.41');
  for (const reader of readers) await expect(rowOf(reader, '198.51.100.41')).toBeVisible();
  const start = (await sent).timing().startTime;
  const [dashboard, list] = (await Promise.all(shown)).map((time) => Math.round(time - start));
  test.info().annotations.push({
    type: 'measured',
    description: `dashboard after ${dashboard} ms, list after ${list} ms`,
  });
});

test('the moment before a block does not show it and cannot be changed', async ({ watch }) => {
  const earlier = '198.51.100.42';
  const later = '198.51.100.43';
  const page = await open(watch, second, '/blocks');
  await blockByHand(page, earlier);
  await blockByHand(page, later);
  await rowOf(page, later).getByRole('link', { name: later }).click();
  await page.getByRole('link', { name: 'The console then' }).click();
  await openTab(page, 'Activity', 'Events');
  await page.getByRole('button', { name: 'One entry back' }).click();

  for (const name of ['Dashboard', 'Active blocks']) {
    await openTab(page, 'Attacks', name);
    await expect(rowOf(page, earlier)).toBeVisible();
    await expect(rowOf(page, later)).toBeHidden();
    await expect(page.getByRole('main')).toHaveCSS('box-shadow', /inset/);
  }
  for (const name of ['Block an address', `Unblock ${earlier}`]) {
    const button = page.getByRole('button', { name });
    await expect(button).toHaveAttribute('title', 'Nothing can be changed in the past');
    await button.dispatchEvent('click');
  }
  await expect(page.getByRole('dialog')).toBeHidden();

  await page.getByRole('link', { name: 'Back to now' }).click();
  await expect(rowOf(page, later)).toBeVisible();
  await expect(rowOf(page, earlier)).toContainText(/59 min/);
  await expect(page.getByRole('main')).toHaveCSS('box-shadow', 'none');
});

test('a session of one host holds at a second, and is listed and ended at a third', async ({ watch }) => {
  watch.expectError(/status of 401/);
  const lost = await watch.open('/', { baseURL: second.console, storageState: await signIn(third) });
  await expect(lost.getByRole('heading', { name: 'Overview' })).toBeVisible();
  const { items } = (await read(lost, '/sessions')) as { items: { since: string; this: boolean }[] };
  const page = await open(watch, first, '/settings/sessions');
  const row = page
    .getByRole('row')
    .filter({ has: page.locator(`time[datetime="${items.find((item) => item.this)?.since}"]`) });
  await row.getByRole('button', { name: `End the session from 127.0.0.1 on ${third.name}` }).click();
  await expect(row).toBeHidden();
  await expect(lost.getByRole('heading', { name: 'Sign in' })).toBeVisible();
});

test.describe.serial('the leader is killed', () => {
  let dead: Host;
  let follower: Host;

  test('without their leader the other hosts say so, choose another, and go on', async ({ watch }) => {
    const leads = await leader(await open(watch, first, '/cluster')).innerText();
    dead = HOSTS.find(({ name }) => leads.includes(name))!;
    follower = HOSTS.find((host) => host !== dead)!;
    const page = await open(watch, follower, '/cluster');
    const left = await open(watch, dead, '/');
    for (const consolePage of [page, left])
      await expect(consolePage.getByText('Live', { exact: true })).toBeVisible();

    // The browser's name for a broken connection depends on the moment at which the host dies.
    watch.expectError(/Failed to load resource: net::ERR_/);
    process.kill(dead.process, 'SIGKILL');
    await expect(page.getByText(/The hosts cannot agree on changes|does not answer/).first()).toBeVisible();
    await expect(left.getByText(/^Last updated .* reconnecting\.$|has not answered since/)).toBeVisible();
    await expect(leader(page).filter({ hasNotText: dead.name })).toBeVisible();
    await openTab(page, 'Attacks', 'Active blocks');
    await blockByHand(page, '198.51.100.44');
    await expect(rowOf(page, '198.51.100.44')).toBeVisible();
  });

  test('a dead host is never shown as blocking', async ({ watch }) => {
    const page = await open(watch, follower, 'about:blank');
    await letAllBlock(page);
    await page.goto('/dashboard');
    await expect(chips(page).filter({ hasText: 'blocking' })).toHaveCount(2);
    await expect(chips(page).filter({ hasText: dead.name })).not.toContainText('blocking');
    await expect(rowOf(page, '198.51.100.44')).toContainText('2 of 3');

    await page.goto('/hosts');
    await expect(page.getByText('3 hosts, 2 blocking, 1 unknown')).toBeVisible();
    await expect(page.getByRole('row').filter({ hasText: dead.name })).toContainText('no answer');

    await page.goto('/ip/198.51.100.44');
    const enforced = page.getByRole('list', { name: 'Where it is enforced' }).getByRole('listitem');
    await expect(enforced.filter({ hasText: 'drops it' })).toHaveCount(2);
    await expect(enforced.filter({ hasText: dead.name })).toContainText('no answer');
  });
});

/** The leader's row on the page Health. */
const leader = (page: Page) =>
  page
    .getByRole('table', { name: 'Members' })
    .getByRole('row')
    .filter({ has: page.getByText('Leader', { exact: true }) });

/** The hosts on the dashboard. */
const chips = (page: Page) => page.getByRole('list', { name: 'Hosts' }).getByRole('listitem');

/**
 * These hosts may not change the kernel's firewall, so the test reports that all of them block.
 * Whether they answer is left as it is.
 */
async function letAllBlock(page: Page): Promise<void> {
  await page.route('**/api/v1/cluster', async (route) => {
    const response = await forward(route);
    const cluster = (await response.json()) as { commit: number; hosts: object[] };
    const hosts = cluster.hosts.map((host) => ({
      ...host,
      firewall: { mode: 'enforcing', reason: '' },
      enforced: cluster.commit,
    }));
    await route.fulfill({ response, json: { ...cluster, hosts } });
  });
  // The stream would bring the true state of the firewalls, so the test never lets it begin.
  await page.route('**/api/v1/events?*', () => {});
}
