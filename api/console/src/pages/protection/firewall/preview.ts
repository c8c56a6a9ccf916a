/** The answer of `POST /settings/firewall/preview`, as a sentence. */

import type { components } from '$openapi';
import { words } from '../../../words';

export type Backtested = components['schemas']['Backtested'];
export type Penalty = components['schemas']['Penalty'];

/** The periods over which the preview can look back. The first is the default. */
export const BACK = [
  { value: '24h', ms: 86_400_000 },
  { value: '7d', ms: 7 * 86_400_000 },
  { value: '30d', ms: 30 * 86_400_000 },
] as const;

/** For example: `12 more addresses blocked, 1 of them registered as a phone.` */
export function outcome({ counts, registered }: Pick<Backtested, 'counts' | 'registered'>): string {
  const texts = words.firewall.previewed;
  const parts = (['blocked', 'spared', 'harder', 'milder'] as const)
    .filter((change) => counts[change] > 0)
    .map((change) => texts.counts[change](counts[change]));
  if (parts.length === 0) return texts.nothing;
  const phones = registered === null || registered === 0 ? texts.noPhones : texts.phones(registered);
  return `${parts.join(', ')}; ${phones}.`;
}
