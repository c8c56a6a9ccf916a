import * as api from './api';
import type { Page } from './dto';

/** The most rows that nearly every list of the API returns at once. */
const PER = 200;
/** This is enough for the 4,096 networks and 3,000 servers that a cluster can have. */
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
  { per = PER, ...params }: api.Params & { per?: number } = {},
): Promise<Item[]> {
  const rows = new Map<string, Item>();
  for (let page = 1; page <= MAX_PAGES; page += 1) {
    const { items, total } = await api.get<Page<Item>>(path, { ...params, page, per }, signal);
    for (const item of items) rows.set(keyOf(item), item);
    if (page * per >= total) break;
  }
  return [...rows.values()];
}
