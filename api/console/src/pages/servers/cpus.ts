/** The limit of processors, as it is shown and typed. Pure. */

import { words } from '../../words';
import type { Server } from '../compute/dto';

const hundredths = new Intl.NumberFormat(words.locale, { maximumFractionDigits: 2, useGrouping: false });

/**
 * The number in `2`, `1.5` or `0,25`; 0 for an empty text, which means no limit. Null if the engine
 * cannot have it.
 */
export function readCpus(text: string, engine: Server['engine']): number | null {
  const typed = text.trim().replace(',', '.');
  // A third decimal is refused even if it is 0: `1,000` may mean a thousand.
  if (!/^\d*(?:\.\d\d?)?$/.test(typed)) return null;
  const cpus = Number(typed);
  return (engine === 'qemu' ? Number.isInteger(cpus) && cpus <= 255 : cpus <= 1024) ? cpus : null;
}

/** The text that {@link readCpus} reads as this limit. */
export const writeCpus = (cpus: number | null): string => (cpus === null ? '' : hundredths.format(cpus));

/** A machine without a limit has one processor. */
export function shownCpus({ cpus, engine }: Pick<Server, 'cpus' | 'engine'>): string {
  if (engine === 'qemu') return writeCpus(cpus ?? 1);
  return cpus === null ? words.servers.noLimit : words.servers.atMost(writeCpus(cpus));
}
