import type { Page } from '@playwright/test';

export const aGap = (kind: string, servers: string[], command = 'palisade readiness') => ({
  kind,
  servers,
  reason: 'the host’s words',
  command,
});

/**
 * Answers "would we survive?" with what `change` holds at that moment, over a new cluster without
 * servers.
 */
export async function withReadiness(page: Page, change: object): Promise<void> {
  const empty = {
    ok: false,
    hosts: [],
    backups: { ok: true, fresh: [], late: [], no_backup: [], outside: [], proofs: [] },
    alerts: {
      ok: false,
      addresses: [],
      has_mail_server: false,
      mail_accepted_at: null,
      has_webhook: false,
      webhook_accepted_at: null,
      waiting: 0,
    },
    gaps: [],
    left_to_majority: [],
    open_to_fraud: [],
    long_registrations: [],
    defaults: { chosen: true, copy_every: '5m', failover: 'automatic', backup: null, prove_every: '30d' },
  };
  await page.route('**/api/v1/readiness', (route) => route.fulfill({ json: { ...empty, ...change } }));
}
