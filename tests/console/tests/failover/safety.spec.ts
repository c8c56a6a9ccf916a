/** The answer to "would we survive?". These hosts run no servers, so the tests answer for them. */

import { checkLooks } from '../../support/looks.ts';
import { aGap, withReadiness } from '../../support/readiness.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, loaded, test } from '../../support/test.ts';

const MANY = Array.from({ length: 12 }, (_, n) => `pbx${n + 10}`);
const HOST = {
  id: '1',
  name: 'host1',
  keeps_majority: true,
  fail_over: ['bank'],
  need_a_person: ['clinic', 'shop'],
  no_copy: MANY,
  switched_off: [],
  loss_seconds: 200,
  servers: [{ name: 'bank', fate: 'fails_over', to: null, loss_seconds: 200, gap: null, reason: null }],
};

test('the form shows what other defaults would change before it saves them', async ({ watch }) => {
  const page = await watch.open('/recovery');
  await loaded(page);

  const defaults = {
    chosen: true,
    copy_every: 'off',
    failover: 'automatic',
    backup: null,
    prove_every: '30d',
  };
  await withReadiness(page, { defaults });
  const saved: unknown[] = [];
  await page.route('**/api/v1/readiness/defaults*', (route) => {
    const request = route.request();
    const gains = new URL(request.url()).searchParams.get('copy_every') === '5m' ? MANY : [];
    if (request.method() === 'PUT') saved.push(request.postDataJSON());
    const losses = {
      no_longer_copied: [],
      no_longer_failing_over: [],
      no_longer_backed_up: [],
      no_longer_proven: [],
    };
    return route.fulfill({
      json: {
        defaults,
        copied: gains,
        failing_over: gains,
        backed_up: [],
        proven: [],
        ...losses,
        mails_administrators: false,
      },
    });
  });
  await page.reload();
  await loaded(page);
  await page.getByRole('button', { name: 'Change the defaults' }).first().click();
  const dialog = page.getByRole('dialog', { name: 'Defaults for all servers' });
  await dialog.getByRole('combobox').first().selectOption('5m');
  await expect(dialog.getByRole('status')).toContainText(
    /12 servers are replicated from now on:.*pbx10.*and 6 more/s,
  );
  await expect(dialog).toContainText('even if phones still reach it');
  await checkLooks(page, 'defaults');
  expect(saved).toEqual([]);
  await dialog.getByRole('button', { name: 'Save' }).click();
  await expect(dialog).toBeHidden();
  expect(saved).toEqual([{ copy_every: '5m' }]);
});

test(
  'each gap has the button that closes it, and one refusal stops no other request',
  EXTRA,
  async ({ watch }) => {
    watch.expectError(/status of 409/);
    const page = await watch.open('about:blank');
    await withReadiness(page, {
      hosts: [HOST, { ...HOST, id: '2', name: 'host2' }],
      gaps: [
        aGap('no_copy', MANY),
        aGap('manual', ['clinic', 'shop'], 'palisade server set NAME --failover automatic'),
        aGap('misplaced', ['bank']),
      ],
    });
    const sent: string[] = [];
    const moves = [{ vps: '7', name: 'bank', from: HOST, to: { id: '2', name: 'host2' }, reason: 'apart' }];
    await page.route(/\/api\/v1\/(?:balance|vps\/\w+|vps-batches)$/, (route) => {
      const request = route.request();
      if (request.method() === 'GET')
        return request.url().endsWith('/balance') ? route.fulfill({ json: { moves } }) : route.fallback();
      sent.push(`${request.url().split('/v1')[1]} ${request.postData() ?? ''}`.trim());
      return request.url().endsWith('/clinic')
        ? route.fulfill({ status: 409, json: { code: 'vps_busy', detail: 'clinic is <b>busy</b>' } })
        : route.fulfill({ json: { id: 'b1', tasks: [{}], skipped: [] } });
    });
    await page.goto('/recovery');
    await loaded(page);
    const answer = page.getByRole('region', { name: 'Would we survive?' });
    await expect(answer.getByRole('row', { name: /^host1/ }).getByRole('cell')).toHaveText([
      '1',
      '2',
      '12',
      'up to 3 min 20 s',
    ]);
    await checkLooks(page, 'survival');

    const gaps = answer.getByRole('list', { name: 'Gaps' });
    const dialog = page.getByRole('dialog');
    await gaps.getByRole('button', { name: 'Switch failover on' }).click();
    await dialog.getByRole('button', { name: 'Switch failover on' }).click();
    await expect(page.getByText('1 of 2 requests failed. clinic is <b>busy</b>')).toBeVisible();
    await gaps.getByRole('button', { name: 'Balance the hosts' }).click();
    await expect(dialog.getByRole('listitem')).toHaveText(/bank\s+host1 → host2\s+to stay apart/);
    await checkLooks(page, 'balance');
    await dialog.getByRole('button', { name: 'Move 1 server' }).click();
    await expect(dialog).toBeHidden();

    await page.route('**/api/v1/vps-batches/b1*', () => {});
    await gaps.getByRole('button', { name: 'Replicate now' }).click();
    await expect(page).toHaveURL(/\/servers\?batch=b1$/);
    expect(sent).toEqual([
      '/vps/clinic {"failover":"automatic"}',
      '/vps/shop {"failover":"automatic"}',
      '/balance {"deadline_seconds":86400}',
      `/vps-batches ${JSON.stringify({ action: 'replicate', vps: MANY })}`,
    ]);
  },
);
