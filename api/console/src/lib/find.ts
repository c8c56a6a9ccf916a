/** The search of a list that the browser has in full. Pure. */

/** The items with the text in one of their parts, whatever its case. */
export function find<Item>(
  items: readonly Item[],
  text: string,
  partsOf: (item: Item) => (string | null | undefined)[],
): Item[] {
  const wanted = text.trim().toLowerCase();
  return items.filter(
    (item) => wanted === '' || partsOf(item).some((part) => part?.toLowerCase().includes(wanted)),
  );
}
