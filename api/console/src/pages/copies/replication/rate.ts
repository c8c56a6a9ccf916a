import type { Job, Rate } from '../../compute/dto';

/** The rate of a run or a task. A backup within one pool sends nothing, and has none. */
export function rateOf({ kind }: Job, { rate }: { rate: Rate | null }): Rate | null {
  return kind === 'backup' && rate?.bytes === 0 ? null : rate;
}
