import { read, write } from '../../support/api.ts';
import { checkLooks } from '../../support/looks.ts';
import { aServer, withServer } from '../../support/servers.ts';
import { EXTRA } from '../../support/share.ts';
import { expect, loaded, test } from '../../support/test.ts';

test('a server shows an address that does not lead to it, its forwards, and the price of a move', async ({
  watch,
}) => {
  const page = await watch.open('/servers');
  const dialog = page.getByRole('dialog');
  const { host } = (await read(page, '/storage')).items[0];
  const at = '203.0.113.7';
  await withServer(
    page,
    aServer(host, {
      state: 'off_network',
      off_network: 'not_routed',
      unreachable: { code: 'port_in_use', address: at, detail: '' },
      forwards: [{ protocol: 'udp', ports: '5062', to_ports: '5060', at, host, follows: false }],
      move_warnings: ['nat_changes', 'parts_servers'].map((code) => ({ code, network: 'LAN', detail: '' })),
    }),
  );
  const sent: unknown[] = [];
  await page.route(/\/vps\/v1\/forwards/, (route) => {
    const request = route.request();
    sent.push(request.method() === 'POST' ? request.postDataJSON() : new URL(request.url()).pathname);
    return route.fulfill({ json: {} });
  });
  await page.reload();
  await expect(page.getByText('Not reachable')).toHaveAttribute('data-state', 'bad');
  await page.getByRole('link', { name: 'pbx1', exact: true }).click();
  await expect(page.getByText('The host itself uses a port')).toBeVisible();
  await checkLooks(page, 'unreachable');

  await page.getByRole('link', { name: 'See its forwards' }).click();
  await expect(page.getByRole('row', { name: /^UDP 5062/ })).toContainText(`does not survive ${host.name}`);
  await expect(page.getByText(`${at} does not lead to this server.`)).toBeVisible();
  await checkLooks(page, 'forwards');
  await page.getByRole('button', { name: 'Add a forward' }).click();
  await dialog.getByLabel('Port in the server').fill('5060');
  await dialog.getByLabel('Ports').fill('10000 - 10199');
  await dialog.getByRole('button', { name: 'Add', exact: true }).click();
  await page.getByRole('button', { name: 'Remove UDP 5062' }).click();
  await dialog.getByRole('button', { name: 'Remove' }).click();
  await expect
    .poll(() => sent)
    .toEqual([{ protocol: 'udp', ports: '10000-10199', at }, '/api/v1/vps/v1/forwards/udp:5062']);

  await page.goto(`/hosts/${host.id}`);
  await loaded(page);
  await page.getByRole('button', { name: /^Drain/ }).click();
  await expect(dialog).toContainText(/pbx1:\s+The network LAN ends at each host.*new host’s address/s);
  await checkLooks(page, 'drain-warnings');
});

test(
  'an address follows its server by a hook or by tunnels, until they are removed',
  EXTRA,
  async ({ watch }) => {
    const page = await watch.open('/networks');
    const dialog = page.getByRole('dialog');
    await loaded(page);
    await page.getByRole('button', { name: 'Add a network' }).click();
    await dialog.getByLabel('Name', { exact: true }).fill('RENTED');
    await dialog.getByLabel('Range').fill('192.0.2.77/32');
    await dialog.getByLabel('NAT:').check();
    await dialog.getByLabel('Routed:').check();
    await dialog.getByLabel('Hook for moves').fill('failover-ip');
    await checkLooks(page, 'routed-form');
    await dialog.getByRole('button', { name: 'Add', exact: true }).click();
    const row = page.getByRole('row', { name: /^RENTED/ });
    await expect(row).toContainText(/routed.*by a hook.*failover-ip/s);
    await page.getByRole('button', { name: 'Edit RENTED' }).click();
    await dialog.getByLabel('Hook for moves').fill('');
    await dialog.getByRole('button', { name: 'Save' }).click();
    // These hosts have no BGP session.
    await expect(row.getByText('no', { exact: true })).toBeVisible();
    await write(page, 'DELETE', '/networks/RENTED', {});

    await write(page, 'POST', '/networks', { name: 'INNER', range: '10.79.0.0/24' });
    await page.reload();
    const inner = page.getByRole('row', { name: /^INNER/ });
    await expect(inner).toContainText('by tunnels');
    await expect(page.getByRole('region', { name: 'Tunnels' })).toContainText('over public addresses');
    await page.getByRole('button', { name: 'Edit INNER' }).click();
    await dialog.getByLabel('Join the hosts by tunnels').uncheck();
    await dialog.getByRole('button', { name: 'Save' }).click();
    await expect(inner.getByText('no', { exact: true })).toBeVisible();
    await write(page, 'DELETE', '/networks/INNER', {});
  },
);
