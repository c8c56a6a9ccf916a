/** Who would be locked out by countries, in the user's language. */

import * as api from '../../../lib/api';
import type { Explanation } from '../../../lib/dto';
import type { Problem } from '../../../lib/problem';
import { words } from '../../../words';
import { countryName } from './countries';
import type { Geo } from './settings';

export async function lockedOut({ members }: Problem, { policy, countries }: Geo): Promise<string> {
  const address = String(members['address']);
  const { country } = await api.get<Explanation>(`/ip/${encodeURIComponent(address)}`);
  const { self, sessions, phones } = words.firewall.trial;
  const parts: string[] = [];
  if (country !== null && (policy === 'deny') === countries.includes(country))
    parts.push(self(address, countryName(country)));
  const others = Number(members['sessions']);
  if (others > 0) parts.push(sessions(others));
  const registered = Number(members['registered_sources']);
  if (registered > 0) parts.push(phones(registered));
  return parts.join(', ');
}
