/** The rows of a list while others change it: each stays in its place. Pure. */

import type { components } from '$openapi';
import type { Block, LiveEvent } from '../../../lib/dto';
import type { ListName } from '../../../state/lists';

export type Listed = components['schemas']['Listed'];

export interface Row extends Listed {
  /** It was removed, and stays visible until the list is fetched again. */
  gone?: boolean;
}

/** What the stream says of a new or changed entry of the allowlist. */
interface Allowed {
  network: string;
  until: string | null;
  by: string;
  note: string;
  log_index: number;
}

/** The rows after an event; the same ones if it is about none of them. */
export function reduceRows(rows: Row[], list: ListName, event: LiveEvent): Row[] {
  if (event.kind === 'delisted' && event.data.list === list)
    return change(rows, event.data.network, { gone: true });
  const entry = entryOf(list, event);
  return entry === null ? rows : change(rows, entry.network, { ...entry, gone: false });
}

/** The network that an event adds to the list; null if it is about something else. */
export function entryOf(
  list: ListName,
  event: LiveEvent,
): (Partial<Listed> & { network: string; log_index: number }) | null {
  if (list === 'deny' && event.kind === 'denied') {
    const { address, until, note, by, rule, log_index } = event.data as Block;
    return {
      network: address,
      expires: until,
      note: note ?? '',
      by: by ?? '',
      source: rule === null ? 'manual' : 'threshold',
      log_index,
    };
  }
  if (list === 'allow' && event.kind === 'allowed') {
    const { network, until, note, by, log_index } = event.data as Allowed;
    return { network, expires: until, note, by, log_index };
  }
  return null;
}

function change(rows: Row[], network: string, change: Partial<Row>): Row[] {
  if (!rows.some((row) => row.network === network)) return rows;
  return rows.map((row) => (row.network === network ? { ...row, ...change } : row));
}
