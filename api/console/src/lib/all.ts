import * as api from './api';
import type { Page } from './dto';

/** The most rows that the API gives at once. */
const PER = 200;
/** Enough for the 4,096 networks and 3,000 servers that a cluster can have. */
const MAX_PAGES = 21;

/** Every row of a list. A row that moves to the next page meanwhile counts once. */
export function getAll<Item extends { id?: string; name: string }>(
  path: string,
  signal?: AbortSignal,
): Promise<Item[]> {
  return getAllBy<Item>((item) => item.id ?? item.name, path, signal);
}

/** Every row of a list whose rows differ by this key. */
export async function getAllBy<Item>(
  keyOf: (item: Item) => string,
  path: string,
  signal?: AbortSignal,
  params: api.Params = {},
): Promise<Item[]> {
  const rows = new Map<string, Item>();
  for (let page = 1; page <= MAX_PAGES; page += 1) {
    const { items, total } = await api.get<Page<Item>>(path, { ...params, page, per: PER }, signal);
    for (const item of items) rows.set(keyOf(item), item);
    if (page * PER >= total) break;
  }
  return [...rows.values()];
}
