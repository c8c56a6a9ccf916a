/** The audio of a call as one lane for each direction of each leg. Pure. */

import type { Leg } from './dto';

export type Stretch = Leg['timeline'][number];

export interface Lane {
  leg: Leg;
  inbound: boolean;
  stretches: Stretch[];
}

export const lanesOf = (legs: readonly Leg[]): Lane[] =>
  legs
    .flatMap((leg) =>
      [true, false].map((inbound) => ({
        leg,
        inbound,
        stretches: leg.timeline.filter((stretch) => stretch.inbound === inbound),
      })),
    )
    .filter(({ stretches }) => stretches.length > 0);

/** The last second of any lane. */
export const endOf = (lanes: readonly Lane[]): number =>
  Math.max(1, ...lanes.map(({ stretches }) => stretches.at(-1)?.until_second ?? 0));

export const isFault = ({ state }: Stretch): boolean =>
  ['bad', 'missing', 'misdirected', 'unheard'].includes(state);
