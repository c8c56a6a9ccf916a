/**
 * Ranked numbers of the dashboard: fetched, counted up by live events, and kept in their order for
 * a while. Pure.
 */

export interface Count {
  /** An address, or a country's two letters. It is empty if unknown. */
  key: string;
  n: number;
  name: string | null;
  customer: string | null;
}

/**
 * Adds one to the row of each key. A missing row is added only if the list is complete, since it
 * could otherwise be on a later page.
 */
export function incremented(rows: readonly Count[], keys: readonly string[], complete: boolean): Count[] {
  const more = new Map<string, number>();
  for (const key of keys) more.set(key, (more.get(key) ?? 0) + 1);
  const updated = rows.map((row) => {
    const n = row.n + (more.get(row.key) ?? 0);
    more.delete(row.key);
    return { ...row, n };
  });
  const fresh = complete ? [...more].map(([key, n]) => ({ key, n, name: null, customer: null })) : [];
  return [...updated, ...fresh].sort((a, b) => b.n - a.n);
}

/** The rows of `order` in that order, as long as they exist. */
export function inOrder<Row extends { key: string }>(rows: readonly Row[], order: readonly string[]): Row[] {
  const byKey = new Map(rows.map((row) => [row.key, row]));
  return order.map((key) => byKey.get(key)).filter((row) => row !== undefined);
}
