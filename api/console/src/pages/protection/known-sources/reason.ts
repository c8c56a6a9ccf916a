/** Why a source is known, in the user's language. Pure. */

import type { KnownSource } from '../../../lib/dto';
import { safeText } from '../../../lib/text';
import { words } from '../../../words';

export function reasonOf({ accounts, shared_port, trunk, partner, removed_by }: KnownSource): string {
  const texts = words.knownSources;
  if (removed_by !== null) return texts.removedBy(safeText(removed_by));
  return [
    accounts > 0 && texts.accounts(accounts, shared_port),
    trunk && texts.trunk,
    partner && texts.partner,
  ]
    .filter(Boolean)
    .join('; ');
}
