import type { Page } from '@playwright/test';

/** Answers the list of alerts with one that the hosts under test do not have. */
export async function withAlert(page: Page, kind: string, text: string, type = 'cluster'): Promise<void> {
  const now = new Date().toISOString();
  const about = { subject: { type, id: '1', name: 'host1' }, partition: null, host: null, servers: [] };
  const alert = {
    id: 'a1',
    kind,
    severity: 'warning',
    ...about,
    since: now,
    ended_at: null,
    text,
    remedy: 'run `a command`',
    silenced_until: null,
  };
  await page.route('**/api/v1/alerts?*', (route) =>
    route.fulfill({ json: { items: [alert], total: 1, as_of: 0, now } }),
  );
}
