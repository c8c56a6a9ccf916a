/** The scale of a chart. Pure. */

/**
 * The top of an axis of whole numbers: at least `peak`, and twice a round number, so that the
 * middle has a label too.
 */
export function axisTop(peak: number): number {
  const half = Math.max(peak, 2) / 2;
  const unit = 10 ** Math.floor(Math.log10(half));
  return 2 * unit * ([1, 2, 3, 5].find((step) => step * unit >= half) ?? 10);
}
