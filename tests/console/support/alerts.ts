import type { Page } from '@playwright/test';

/** An open alert of the API. */
export function anAlert(kind: string, text: string, type: string, change: object = {}): object {
  const about = {
    subject: { type, id: '1', name: 'host1' },
    partition: null,
    host: null,
    servers: [],
    affected: [],
  };
  return {
    id: kind,
    kind,
    severity: 'warning',
    ...about,
    since: new Date().toISOString(),
    ended_at: null,
    headline: text,
    text,
    remedy: 'run `a command`',
    dismissible: false,
    silenced_until: null,
    ...change,
  };
}

/** Answers the list of alerts with what `items` holds at that moment. */
export async function withAlerts(page: Page, items: readonly object[]): Promise<void> {
  await page.route('**/api/v1/alerts?*', (route) =>
    route.fulfill({ json: { items, total: items.length, as_of: 0, now: new Date().toISOString() } }),
  );
}

/** Answers the list of alerts with one that the hosts under test do not have. */
export function withAlert(page: Page, kind: string, text: string, type = 'cluster'): Promise<void> {
  return withAlerts(page, [anAlert(kind, text, type)]);
}
