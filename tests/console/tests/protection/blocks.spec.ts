import { forward, write } from '../../support/api.ts';
import { ATTACKER, EVERYWHERE } from '../../support/environment.ts';
import { EXTRA, THEMES } from '../../support/share.ts';
import {
  blockByHand,
  expect,
  findBlock,
  holdUndo,
  loaded,
  screenshot,
  rowOf,
  test,
  watchFor,
} from '../../support/test.ts';

for (const colorScheme of THEMES) {
  test(`the list shows the reason, hosts and remaining time of a block, ${colorScheme}`, async ({
    watch,
  }) => {
    const page = await watch.open(
      ATTACKER === undefined ? '/blocks' : `/blocks?q=${encodeURIComponent(ATTACKER)}`,
      { colorScheme },
    );
    const row = ATTACKER === undefined ? page.getByRole('row').nth(1) : rowOf(page, ATTACKER);
    await expect(row).toContainText(/REGISTER|OPTIONS|INVITE/);
    await expect(row).toContainText(EVERYWHERE);
    await expect(row).toContainText(/\d (s|min|h|d)|permanent/);
    await screenshot(page, `blocks-${colorScheme}`);
  });
}

test('a search is in the address bar and survives a reload', EXTRA, async ({ watch }) => {
  const page = await watch.open('/blocks');
  await blockByHand(page, '198.51.100.21');
  await page.getByRole('searchbox').fill('198.51.100.21');
  await expect(page).toHaveURL(/q=198\.51\.100\.21/);
  await expect(page.getByText('1 address found')).toBeVisible();
  await page.reload();
  await expect(page.getByRole('searchbox')).toHaveValue('198.51.100.21');
  await expect(page.getByText('1 address found')).toBeVisible();
  await page.getByRole('combobox', { name: 'Type' }).selectOption('DNS');
  await expect(page.getByText('Nothing matches.')).toBeVisible();
  await page.getByRole('link', { name: 'Clear filters' }).click();
  await expect(page).toHaveURL(/\/blocks$/);
  await expect(rowOf(page, '198.51.100.21')).toBeVisible();
});

test('an address blocked by hand counts down and reaches every host', async ({ watch }) => {
  const page = await watch.open('/blocks?q=198.51.100.22');
  await blockByHand(page, '198.51.100.22', '10 minutes');
  const row = rowOf(page, '198.51.100.22');
  await expect(row).toContainText('by hand');
  await expect(row).toContainText('a test of the console');
  await expect(row).toContainText(EVERYWHERE);
  await expect(row).toContainText(/9 min \d+ s/);
  await screenshot(page, 'blocked-by-hand');
});

test('an unblocked row disappears, and undo restores the block for the remaining time', async ({ watch }) => {
  const page = await watch.open('/blocks?q=198.51.100.23');
  await blockByHand(page, '198.51.100.23');
  const row = rowOf(page, '198.51.100.23');
  const saidUnblocked = await watchFor(row, /unblock/);
  await row.getByRole('button', { name: 'Unblock 198.51.100.23' }).click();
  const undo = await holdUndo(page, '198.51.100.23 is unblocked.');
  await expect.poll(saidUnblocked).toBe(true);
  await expect(undo).toHaveText(/^Undo: block again for (59 min|1 h)/);
  await screenshot(page, 'unblock-undo');
  await expect(row).toBeHidden();
  await undo.click();
  await expect(page.getByText(/198\.51\.100\.23 is blocked again, for (59 min|1 h)/)).toBeVisible();
  await expect(row).toContainText(/59 min/);
});

test(
  'several blocks are ticked with the keyboard and unblocked at once, and undo restores them',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/blocks?q=198.51.100.28/31&sanction=block');
    await blockByHand(page, '198.51.100.28');
    await blockByHand(page, '198.51.100.29');
    const first = page.getByRole('checkbox', { name: 'Select 198.51.100.28' });
    const second = page.getByRole('checkbox', { name: 'Select 198.51.100.29' });
    await expect(first).toBeVisible();
    await expect(second).toBeVisible();
    await first.focus();
    await page.keyboard.press('Space');
    await second.focus();
    await page.keyboard.press('Space');
    const actions = page.getByRole('group', { name: '2 selected' });
    await screenshot(page, 'several-blocks');
    await actions.getByRole('button', { name: 'Unblock' }).click();
    const undo = await holdUndo(page, '2 addresses are unblocked.');
    await expect(undo).toHaveText('Undo: block again');
    await expect(rowOf(page, '198.51.100.28')).toBeHidden();
    await undo.click();
    await expect(page.getByText('2 addresses are blocked again.')).toBeVisible();
  },
);

test('another user sees a new block and its end without reloading', EXTRA, async ({ watch }) => {
  const reader = await watch.open('/blocks?q=198.51.100.2');
  const actor = await watch.open('/blocks');
  await expect(reader.getByText(/address(es)? found/)).toBeVisible();
  const kept = await reader.getByRole('row').allInnerTexts();
  await blockByHand(actor, '198.51.100.24');
  const row = rowOf(reader, '198.51.100.24');
  if (kept.length > 0) {
    const news = reader.getByRole('button', { name: /^1 new since you opened this/ });
    await expect(news).toBeVisible();
    await expect(row).toBeHidden();
    await screenshot(reader, 'new-since-you-opened-this');
    await news.click();
  }
  await expect(row).toBeVisible();
  await (await findBlock(actor, '198.51.100.24')).getByRole('button', { name: /^Unblock/ }).click();
  await expect(row).toBeHidden();
});

test('a block that overtakes the answer with the list is not lost', EXTRA, async ({ watch }) => {
  const page = await watch.open('about:blank');
  // Notes the blocks that the stream has brought.
  await page.addInitScript(() => {
    window.EventSource = class extends EventSource {
      constructor(url: string | URL) {
        super(url);
        this.addEventListener('block', ({ data }) =>
          sessionStorage.setItem(JSON.parse(data).address, 'heard'),
        );
      }
    };
  });
  await page.goto('/blocks?q=198.51.100.35');
  await expect(page.getByText('Live', { exact: true })).toBeVisible();
  await loaded(page);
  await page.route(
    '**/api/v1/blocks?*',
    async (route) => {
      const response = await forward(route);
      await write(page, 'POST', '/blocks', { address: '198.51.100.36', seconds: 3600 });
      await expect.poll(() => page.evaluate(() => sessionStorage.getItem('198.51.100.36'))).toBe('heard');
      await route.fulfill({ response });
    },
    { times: 1 },
  );
  const row = await findBlock(page, '198.51.100.36');
  await row.getByRole('button', { name: /^Unblock/ }).click();
  await expect(page.getByText('198.51.100.36 is unblocked.')).toBeVisible();
});

test(
  'mistakes in the form are shown at once, and loopback addresses are refused',
  EXTRA,
  async ({ watch }) => {
    watch.expectError(/status of 409/);
    const page = await watch.open('/blocks');
    await page.getByRole('button', { name: 'Block an address' }).click();
    const dialog = page.getByRole('dialog', { name: 'Block an address' });
    await dialog.getByLabel('Address').fill('203.0.113');
    await dialog.getByRole('button', { name: 'Block', exact: true }).click();
    await expect(dialog.getByRole('alert')).toContainText('not an IP address');
    await expect(dialog.getByLabel('Address')).toBeFocused();
    await dialog.getByLabel('Address').fill('127.0.0.1');
    await dialog.getByRole('button', { name: 'Block', exact: true }).click();
    await expect(dialog.getByRole('alert')).toContainText(
      '127.0.0.1 is a loopback address and is never blocked',
    );
    await screenshot(page, 'never-blocked');
    await dialog.getByRole('button', { name: 'Cancel' }).click();
    await expect(dialog).toBeHidden();
    await page.getByRole('searchbox').fill('127.0.0.1');
    await expect(page.getByText('Nothing matches.')).toBeVisible();
  },
);

test('blocking your own address needs a confirmation', EXTRA, async ({ watch }) => {
  watch.expectError(/status of 409/);
  const page = await watch.open('/blocks');
  // A client on loopback cannot lock itself out, so the first response is made here. The second is
  // the host's.
  await page.route('**/api/v1/blocks', async (route) => {
    if (route.request().method() !== 'POST' || route.request().postDataJSON().confirm === true)
      return route.continue();
    const body = JSON.stringify({
      status: 409,
      code: 'would_lock_out',
      title: 'Conflict',
      detail: 'repeat with confirm',
    });
    return route.fulfill({ status: 409, contentType: 'application/problem+json', body });
  });
  await page.getByRole('button', { name: 'Block an address' }).click();
  const dialog = page.getByRole('dialog', { name: 'Block an address' });
  await dialog.getByLabel('Address').fill('203.0.113.77');
  await dialog.getByRole('button', { name: 'Block', exact: true }).click();
  await expect(dialog.getByRole('alert')).toContainText(
    '203.0.113.77 is the address from which you are connected',
  );
  await screenshot(page, 'lock-out');
  await dialog.getByRole('button', { name: 'Block it anyway' }).click();
  await expect(dialog).toBeHidden();
  const row = await findBlock(page, '203.0.113.77');
  await expect(row).toBeVisible();
  await row.getByRole('button', { name: /^Unblock/ }).click();
  await expect(row).toBeHidden();
});

test('a paused page does not change until it is resumed', EXTRA, async ({ watch }) => {
  const page = await watch.open('/blocks?q=198.51.100.2');
  const actor = await watch.open('/blocks');
  await expect(page.getByText(/address(es)? found/)).toBeVisible();
  await page.getByRole('button', { name: 'Pause live updates' }).click();
  await blockByHand(actor, '198.51.100.25');
  await actor.getByRole('searchbox').fill('198.51.100.25');
  await expect(rowOf(actor, '198.51.100.25')).toContainText(EVERYWHERE);
  await expect(page.getByText(/new since you opened this/)).toBeHidden();
  await page.getByRole('button', { name: 'Resume live updates' }).first().click();
  await expect(page.getByText(/new since you opened this/).or(rowOf(page, '198.51.100.25'))).toBeVisible();
});

test(
  'two tabs of one browser share one stream, and the other tab takes over when one closes',
  EXTRA,
  async ({ watch }) => {
    const first = await watch.open('/blocks?q=198.51.100.27');
    await expect(first.getByText('Live', { exact: true })).toBeVisible();
    const streams: string[] = [];
    first.context().on('request', (request) => {
      if (request.url().includes('/api/v1/events?')) streams.push(request.url());
    });
    const second = await first.context().newPage();
    await second.goto('/blocks?q=198.51.100.27');
    await expect(second.getByText('Live', { exact: true })).toBeVisible();
    expect(streams).toEqual([]);
    await blockByHand(first, '198.51.100.27');
    await expect(rowOf(second, '198.51.100.27')).toBeVisible();
    await first.close();
    await expect.poll(() => streams.length).toBe(1);
    await rowOf(second, '198.51.100.27')
      .getByRole('button', { name: /^Unblock/ })
      .click();
    await expect(rowOf(second, '198.51.100.27')).toBeHidden();
  },
);

test(
  'without the stream the page shows its age and allows no changes until the stream is back',
  EXTRA,
  async ({ watch }) => {
    watch.expectError(/Failed to load resource|ERR_FAILED/);
    const page = await watch.open('/blocks');
    await page.route('**/api/v1/events?*', (route) => route.abort());
    await page.reload();
    await expect(page.getByText(/^Last updated .* reconnecting\.$/)).toBeVisible();
    const add = page.getByRole('button', { name: 'Block an address' });
    await expect(add).toHaveAttribute('aria-disabled', 'true');
    await expect(add).toHaveAttribute('title', 'This host does not answer');
    await add.dispatchEvent('click');
    await expect(page.getByRole('dialog')).toBeHidden();
    await screenshot(page, 'reconnecting');
    await page.unroute('**/api/v1/events?*');
    await expect(page.getByText('Live', { exact: true })).toBeVisible({ timeout: 20_000 });
    await expect(add).toHaveAttribute('aria-disabled', 'false');
  },
);
