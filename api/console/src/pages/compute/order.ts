/**
 * Returns a function that keeps each row where it first stood, through renames too. New rows come
 * last.
 */
export function steadyOrder<Row>(keyOf: (row: Row) => string): (rows: readonly Row[]) => Row[] {
  let places = new Map<string, number>();
  const placeOf = (row: Row) => places.get(keyOf(row)) ?? places.size;
  return (rows) => {
    const sorted = rows.toSorted((a, b) => placeOf(a) - placeOf(b));
    places = new Map(sorted.map((row, index) => [keyOf(row), index]));
    return sorted;
  };
}
