/** Replaces the cluster's country database. */

import * as api from '../../../lib/api';

export type Source = File | 'publisher';

/** With `sure`, the database is replaced even if many addresses change their country. */
export function replaceDatabase(source: Source, sure: boolean): Promise<unknown> {
  const confirm = api.query({ confirm: sure ? 'true' : null });
  if (source === 'publisher') return api.write('POST', `/geo/fetch${confirm}`);
  return api.write('POST', `/geo/database${confirm}`, source);
}
