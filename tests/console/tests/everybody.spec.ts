import { englishOn } from '../support/english.ts';
import { checkFitsPhone, checkWithAxe } from '../support/looks.ts';
import { openEveryPage } from '../support/menu.ts';
import { EXTRA } from '../support/share.ts';
import { expect, loaded, screenshot, test } from '../support/test.ts';

const SIGNED_OUT = { storageState: { cookies: [], origins: [] } };
const ATTACKED = process.env['PALISADE_ATTACKER'] ?? '198.51.100.66';
/** The page on which CI runs axe. It has the frame, filters, a table and buttons. */
const CHECKED_IN_CI = 'blocks';
/**
 * These English texts are not Palisade's: the note of the tests' blocks, and the credit that a
 * licence prescribes.
 */
const FOREIGN = /a test of the console|^IP Geolocation by DB-IP$/;
const PAGES = [
  { name: 'sign-in', path: '/', heading: 'Sign in', options: SIGNED_OUT },
  { name: 'overview', path: '/', heading: 'Overview' },
  { name: 'dashboard', path: '/dashboard', heading: 'Dashboard' },
  { name: 'attacks', path: '/attacks', heading: 'Attack log' },
  { name: 'attacks-by-system', path: '/attacks?group=endpoint', heading: 'Attack log' },
  { name: 'blocks', path: '/blocks', heading: 'Active blocks' },
  { name: 'denylist', path: '/deny', heading: 'Denylist' },
  { name: 'allowlist', path: '/allow', heading: 'Allowlist' },
  { name: 'address', path: `/ip/${ATTACKED}`, heading: ATTACKED },
  { name: 'servers', path: '/servers', heading: 'Servers' },
  { name: 'replication', path: '/replication', heading: 'Replication' },
  { name: 'backups', path: '/backups', heading: 'Backups' },
  { name: 'storage', path: '/storage', heading: 'Storage' },
  { name: 'networks', path: '/networks', heading: 'Networks' },
  { name: 'images', path: '/images', heading: 'Images' },
  { name: 'failover', path: '/recovery', heading: 'Failover' },
  { name: 'alerts', path: '/alerts', heading: 'Alerts' },
  { name: 'tasks', path: '/tasks', heading: 'Tasks' },
  { name: 'licence', path: '/settings/license', heading: 'Licence' },
  { name: 'host1', path: '/hosts/1', heading: 'host1' },
  { name: 'hosts', path: '/hosts', heading: 'Hosts' },
  { name: 'health', path: '/cluster', heading: 'Health' },
  { name: 'events', path: '/events', heading: 'Events' },
  { name: 'firewall', path: '/settings/firewall', heading: 'Firewall settings' },
  { name: 'rules', path: '/settings/firewall?part=rules', heading: 'Firewall settings' },
  { name: 'countries', path: '/settings/firewall?part=countries', heading: 'Firewall settings' },
  { name: 'preview', path: '/settings/firewall?part=preview', heading: 'Firewall settings' },
  { name: 'systems', path: '/settings/endpoints', heading: 'External systems' },
  { name: 'calls', path: '/calls', heading: 'Calls' },
  { name: 'certificates', path: '/certificates', heading: 'Certificates' },
  { name: 'call-retention', path: '/settings/calls', heading: 'Call retention' },
  { name: 'feeds', path: '/settings/feeds', heading: 'Feeds' },
  { name: 'notifications', path: '/settings/notifications', heading: 'Notifications' },
  { name: 'sessions', path: '/settings/sessions', heading: 'Sessions' },
  { name: 'first-run', path: '/setup', heading: 'First run' },
  { name: 'past', path: '/attacks?at=5', heading: 'Attack log' },
];

for (const { name, path, heading, options = {} } of PAGES) {
  test(
    `${name} passes the checks of axe in both themes, and fits a phone`,
    name === CHECKED_IN_CI ? {} : EXTRA,
    async ({ watch }) => {
      watch.expectError(/status of 401/);
      const page = await watch.open(path, { ...options, colorScheme: 'light', reducedMotion: 'reduce' });
      await expect(page.getByRole('heading', { name: heading, level: 1 })).toBeVisible();
      await checkWithAxe(page, name);
      await checkFitsPhone(page, name);
    },
  );
}

test('every German page opens without an error, has no English sentence, and fits a phone', async ({
  watch,
}) => {
  const page = await watch.open('/hosts/1', { locale: 'de', reducedMotion: 'reduce' });
  const check = async (name: string) => {
    expect
      .soft(
        (await englishOn(page)).filter((text) => !FOREIGN.test(text)),
        name,
      )
      .toEqual([]);
    await checkFitsPhone(page, name);
  };
  // This page polls so many documents that on a busy machine one is always on its way.
  for (const name of ['Verlauf', 'Last jetzt'])
    await expect(page.getByRole('heading', { name })).toBeVisible();
  await expect(page.locator('[aria-busy=true]')).toHaveCount(0);
  await check('host');
  await expect(page.getByRole('navigation', { name: 'Seiten', exact: true }).getByRole('link')).toHaveCount(
    8,
  );
  expect(await openEveryPage(page, check)).toHaveLength(34);
});

for (const locale of ['en', 'de']) {
  test(
    `the menu and the active blocks fit a laptop, ${locale}`,
    locale === 'de' ? {} : EXTRA,
    async ({ watch }) => {
      // This is what a browser's own bars leave of a screen of 1366 by 768.
      const page = await watch.open('/blocks', { locale, viewport: { width: 1366, height: 640 } });
      await loaded(page);
      expect(
        await page.getByRole('complementary').evaluate((menu) => menu.scrollHeight - menu.clientHeight),
      ).toBe(0);
      await expect(page.getByRole('row').nth(1).getByRole('button').last()).toBeInViewport({ ratio: 1 });
    },
  );
}

test('on a phone the menu opens as a sheet', async ({ watch }) => {
  const page = await watch.open('/', { viewport: { width: 390, height: 844 } });
  await loaded(page);
  await page.getByRole('button', { name: 'Menu' }).click();
  await screenshot(page, 'sheet-phone');
  await page.getByRole('navigation', { name: 'Menu' }).getByRole('link', { name: 'Attacks' }).click();
  await expect(page.getByRole('heading', { name: 'Dashboard' })).toBeFocused();
  await expect(page.getByRole('navigation', { name: 'Menu' })).toBeHidden();
});

test('an address can be blocked and unblocked with the keyboard alone', EXTRA, async ({ watch }) => {
  const page = await watch.open('/blocks?q=198.51.100.26');
  await expect(page.getByText(/address(es)? found/)).toBeVisible();
  await page.getByRole('button', { name: 'Block an address' }).focus();
  await page.keyboard.press('Enter');
  const dialog = page.getByRole('dialog', { name: 'Block an address' });
  await expect(dialog.getByLabel('Address')).toBeFocused();
  await page.keyboard.type('198.51.100.26');
  await page.keyboard.press('Enter');
  await expect(dialog).toBeHidden();
  const unblock = page.getByRole('button', { name: 'Unblock 198.51.100.26' });
  await unblock.focus();
  await page.keyboard.press('Enter');
  await expect(unblock).toBeHidden();
});
