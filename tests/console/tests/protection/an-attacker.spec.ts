/**
 * Runs first: later tests block so many addresses that the attacker is not among the latest any
 * more.
 */

import { ATTACKER, EVERYWHERE, HOSTS } from '../../support/environment.ts';
import { THEMES } from '../../support/share.ts';
import { expect, loaded, screenshot, test } from '../../support/test.ts';

for (const colorScheme of THEMES) {
  test(`the dashboard shows an attacker blocked on every host, ${colorScheme}`, async ({ watch }) => {
    const page = await watch.open('/', { colorScheme });
    await loaded(page);
    const line = page.getByRole('region', { name: 'Attacks' });
    await expect(line).toContainText(/[1-9]\d* address(es)? blocked/);
    await line.getByRole('link', { name: 'Dashboard' }).click();
    const blocks = page.getByRole('table', { name: 'Latest blocks' });
    const row =
      ATTACKER === undefined
        ? blocks.getByRole('row').last()
        : blocks.getByRole('row').filter({ hasText: ATTACKER });
    await expect(row).toContainText(EVERYWHERE);
    await expect(row).toContainText(/REGISTER|OPTIONS|INVITE/);
    await expect(page.getByRole('list', { name: 'Hosts' }).getByRole('listitem')).toHaveCount(HOSTS);
    await expect(page.locator('body')).not.toContainText(/leader|follower|log index/i);
    await expect(
      page.getByRole('link', { name: /Attacks per minute in the last hour: [1-9]/ }),
    ).toBeVisible();
    await expect(page.getByRole('table', { name: 'Latest attacks' }).getByRole('row')).not.toHaveCount(1);
    await screenshot(page, `dashboard-${colorScheme}`);
  });
}
