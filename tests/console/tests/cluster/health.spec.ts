import { forward } from '../../support/api.ts';
import { HOSTS } from '../../support/environment.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, holdUndo, loaded, screenshot, test } from '../../support/test.ts';

test('health begins with one sentence, and shows every member', EXTRA, async ({ watch }) => {
  const page = await watch.open('/cluster');
  if (HOSTS === 3)
    await expect(
      page.getByText('Three hosts, all in step. The cluster survives the loss of one more.'),
    ).toBeVisible();
  await expect(page.getByRole('table', { name: 'Members' }).getByRole('row')).toHaveCount(HOSTS + 1);
  await expect(page.getByRole('heading', { name: 'Background tasks of this host' })).toBeVisible();
  await screenshot(page, 'health');
});

test('leadership moves to another host and back', async ({ watch }) => {
  const page = await watch.open('/cluster');
  const rows = (role: string) =>
    page.getByRole('row').filter({ has: page.getByRole('cell', { name: role, exact: true }) });
  const leader = rows('Leader').getByRole('rowheader');
  await loaded(page);
  const before = (await leader.getByRole('link').innerText()).trim();
  const next = rows('Follower').first();
  const name = (await next.getByRole('rowheader').getByRole('link').innerText()).trim();
  await next.getByRole('button', { name: `Make ${name} the leader` }).click();
  const undo = await holdUndo(page, `${name} leads now.`);
  await expect(undo).toHaveText(`Undo: make ${before} the leader again`);
  await expect(leader).toContainText(name);
  // The roles can arrive before the page knows that the cluster takes changes again.
  await expect(page.getByRole('button', { name: `Make ${before} the leader`, exact: true })).toBeEnabled();
  await undo.click();
  await expect(leader).toContainText(before);
});

test('a rebuild confirms what the host derived from the log', EXTRA, async ({ watch }) => {
  const page = await watch.open('/cluster');
  await loaded(page);
  await page.getByRole('button', { name: 'Rebuild' }).click();
  const states = page.getByRole('table', { name: 'What this host derives from the log' });
  await expect(states.getByText('rebuilt: it was right')).toHaveCount(2, { timeout: 60_000 });
});

test('without a leader the page says what still works', EXTRA, async ({ watch }) => {
  const page = await watch.open('about:blank');
  // The stream would bring the real hosts back.
  await page.route('**/api/v1/events?*', (route) =>
    route.fulfill({ contentType: 'text/event-stream', body: ': nothing\n\n' }),
  );
  await page.route('**/api/v1/cluster', async (route) => {
    const answer = await forward(route);
    const cluster = await answer.json();
    const silent = { status: 'unknown', role: 'unknown', unknown_since: cluster.now };
    const hosts = cluster.hosts.map((host: { this: boolean }) =>
      host.this ? { ...host, role: 'candidate' } : { ...host, ...silent },
    );
    await route.fulfill({ response: answer, json: { ...cluster, leader: null, hosts } });
  });
  await page.goto('/cluster');
  await expect(page.getByText(/^No leader: .* cannot be reached\./)).toBeVisible();
  await expect(page.getByText('Every host keeps all blocks and lists that it has.')).toBeVisible();
  await expect(page.getByRole('button', { name: /^Make .* the leader$/ }).first()).toHaveAttribute(
    'aria-disabled',
    'true',
  );
  await screenshot(page, 'health-no-leader');
});
