import type { Page } from '@playwright/test';

/** A server that runs and answers, with what the list, its first tab and its network tab read. */
export function aServer(host: { id: string; name: string }, change: object = {}) {
  const now = new Date().toISOString();
  const address = { address: '10.77.0.2', network: 'LAN' };
  const nulls = (names: string) => Object.fromEntries(names.split(' ').map((name) => [name, null]));
  return {
    ...nulls('off_network unreachable problem failover taken_over_by from_site endings former_host'),
    ...nulls('cpus iso time_zone running_mac last_stop recovery backup exposure task load survival'),
    ...nulls('fence fence_reason fence_detail answers_standbys'),
    id: 'v1',
    name: 'pbx1',
    partition: 'system',
    partition_display_name: null,
    troubles: [],
    host,
    state: 'running',
    wanted: 'running',
    settled: true,
    since: now,
    created_at: now,
    engine: 'lxc',
    template: 'asterisk',
    check: 'auto',
    memory_bytes: 2 ** 29,
    grace_seconds: 30,
    priority: 0,
    ...address,
    nics: [{ name: 'eth0', mac: '02:00:00:00:00:01', bridge: 'br0', addresses: [address] }],
    filtered: [],
    forwards: [],
    ports: { rules: [], others: 'open' },
    move_warnings: [],
    replication_jobs: [],
    backup_jobs: [],
    service: {
      ...nulls('at_least_phones longest_registration_seconds phones_back recent_calls'),
      state: 'answering',
      phones: 0,
      calls: 0,
      failing: [],
      failing_accounts: 0,
      trunks: [],
    },
    ...change,
  };
}

/** Answers with one server, which hosts without an engine service cannot have. */
export async function withServer(page: Page, server: ReturnType<typeof aServer>): Promise<void> {
  const list = (...items: object[]) => ({ items, total: items.length, as_of: 0, now: server.since });
  const answers = {
    '/vps': {
      ...list(server),
      counts: { all: 1, trouble: 0, down: 0, no_copy: 0, no_backup: 0, stopped: 0 },
    },
    [`/vps/${server.id}`]: server,
    [`/vps/${server.id}/phones`]: { ...list(), complete: true, failing: [] },
    [`/vps/${server.id}/ports`]: { ...server.ports, visits: null },
    [`/vps/${server.id}/test-call`]: {
      mode: 'template',
      account: null,
      echo_number: null,
      last: null,
      last_of_copy: null,
    },
    [`/vps/${server.id}/history`]: list(),
    '/outages': list(),
    [`/hosts/${server.host.id}/servers`]: {
      lease: { state: 'running', long_lease_until: null },
      draining: false,
      deadline: null,
      drain: [],
      here: 1,
      moved_away: 0,
    },
  };
  for (const [path, json] of Object.entries(answers))
    await page.route(
      ({ pathname }) => pathname === `/api/v1${path}`,
      (route) => route.fulfill({ json }),
    );
}

/** Opens a tab of a server's page, and one of its parts. */
export async function openPart(page: Page, tab: string, part?: string): Promise<void> {
  for (const name of part === undefined ? [tab] : [tab, part])
    await page.getByRole('main').getByRole('navigation').getByRole('link', { name, exact: true }).click();
}
