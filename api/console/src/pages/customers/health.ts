/** A customer's health in a few words. Pure. */

import { words } from '../../words';
import { query } from '../../lib/api';
import { formatNumber } from '../../lib/format';
import type { Quotas } from '../compute/dto';

export type Health = NonNullable<Quotas['health']>;

interface Status {
  state: 'answering' | 'running' | 'stopped';
  tone?: 'warn' | 'bad';
  text: string;
}

/**
 * Returns the worst known state. Only registered phones make it green, since a running server
 * proves nothing.
 */
export function statusOf(customerState: string, health: Health | null): Status {
  const texts = words.customers.health;
  const trouble = (tone: 'warn' | 'bad', text: string): Status => ({ state: 'running', tone, text });
  if (customerState !== 'active')
    return { state: 'stopped', text: words.customers.states[customerState] ?? customerState };
  if (health === null) return { state: 'running', text: texts.active };
  if (health.down > 0) return trouble('bad', texts.down(health.down));
  if (health.failing > 0) return trouble('bad', texts.failing(health.failing));
  if (health.failing_accounts > 0) return trouble('warn', texts.accounts(health.failing_accounts));
  if (health.bad_calls > 0) return trouble('warn', texts.badCalls(health.bad_calls));
  if (health.alerts > 0) return trouble('warn', texts.alerts(health.alerts));
  if (health.state === 'empty' || health.state === 'stopped')
    return { state: 'stopped', text: texts[health.state] };
  return health.phones > 0
    ? { state: 'answering', text: texts.works }
    : { state: 'running', text: texts.runs };
}

/** A sum that lacks some servers is a lower bound. */
export function counted(health: Health, metric: 'phones' | 'calls'): string {
  const texts = words.customers;
  if (health.unknown === 0) return formatNumber(health[metric]);
  return health[metric] === 0 ? texts.notCounted : texts.health.atLeast(formatNumber(health[metric]));
}

/**
 * The worst gap in the safety of a customer's servers, and the list that shows them. Returns null
 * if there is none.
 */
export function gapOf(customer: string, health: Health): { text: string; href: string } | null {
  const texts = words.customers.health;
  const gap = (text: string, view = {}) => ({ text, href: `/servers${query({ customer, ...view })}` });
  if (health.no_copy > 0) return gap(texts.noReplica(health.no_copy), { only: 'no_copy' });
  if (health.not_failing_over > 0) return gap(texts.noFailover(health.not_failing_over));
  if (health.no_backup > 0) return gap(texts.noBackup(health.no_backup), { only: 'no_backup' });
  return health.safe || health.servers === 0 ? null : gap(texts.lateBackup, { sort: '-backup' });
}

export const badCallsOfToday = (customer: string): string =>
  `/customers/${customer}?part=calls&show=bad&range=today`;
