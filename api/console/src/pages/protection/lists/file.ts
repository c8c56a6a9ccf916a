/** Compares a file with a list, and imports it. */

import type { components } from '$openapi';
import * as api from '../../../lib/api';
import type { ListName } from '../../../state/lists';

export type Imported = components['schemas']['Imported'];

/**
 * Which parts of a file are imported: one set or all, and whether to include private networks and
 * host addresses with a prefix.
 */
export interface Choice {
  set: string;
  doubtful: boolean;
}

/** What importing the file would do. */
export function compareFile(list: ListName, file: Blob, choice: Choice): Promise<Imported> {
  return send(list, file, { dry_run: 'true', ...chosen(choice) });
}

/** What adding these networks, one a line, would do. */
export function compareTyped(list: ListName, networks: string): Promise<Imported> {
  return send(list, new Blob([networks]), { dry_run: 'true', plain: 'true', doubtful: 'true' });
}

export function importFile(list: ListName, file: Blob, choice: Choice, confirm: boolean): Promise<Imported> {
  return send(list, file, { dry_run: 'false', confirm: confirm ? 'true' : null, ...chosen(choice) });
}

function chosen({ set, doubtful }: Choice): Record<string, string | null> {
  return { set: set.trim() === '' ? null : set.trim(), doubtful: String(doubtful) };
}

/** The host recognises the form from the content. */
function send(list: ListName, file: Blob, params: Record<string, string | null>): Promise<Imported> {
  return api.write('POST', `/lists/${list}/import${api.query(params)}`, file, {
    'content-type': 'text/plain',
  });
}

/** How many lines have no effect because something is wrong with them. */
export function leftOut(found: Imported): number {
  return (
    found.invalid +
    found.repeated +
    found.too_wide +
    found.never_block +
    found.allowlisted +
    found.skipped +
    found.doubtful
  );
}
