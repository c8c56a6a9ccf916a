/** The sentence that says whether a server's phones are back. Pure. */

import { words } from '../../words';
import type { Service } from '../../lib/dto';

type Count = NonNullable<Service['phones_back']>;

export const missingOf = ({ phones, back, unheard }: Count): number => phones - back - unheard;

/** For example: `412 of 420 phones are back. Missing: 8 at 203.0.113.7.` */
export function phonesBack(count: Count, isAwaited = false): string {
  const texts = words.compute.phones;
  const others = count.offices.reduce((left, { phones }) => left - phones, missingOf(count));
  const offices = count.offices.map(({ phones, address }) => texts.missingAt(phones, address));
  if (others > 0) offices.push(texts.missingElsewhere(others));
  return [
    isAwaited && texts.soFar,
    texts.back(count.back, count.phones),
    offices.length > 0 && texts.missing(offices.join(', ')),
    count.unheard > 0 && texts.unheard(count.unheard),
  ]
    .filter(Boolean)
    .join(' ');
}
