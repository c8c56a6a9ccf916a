/** How the attack log can be grouped, and what the API answers for each. */

import type { components } from '$openapi';
import type { Attack, CustomerCount, EndpointCount } from '../../../lib/dto';

type Schemas = components['schemas'];
export type AttackSource = Schemas['AttackSource'];
export type CountryCount = Schemas['CountryCount'];

export interface Rows {
  attack: Attack;
  source: AttackSource;
  endpoint: EndpointCount;
  customer: CustomerCount;
  country: CountryCount;
}
export type Group = keyof Rows;

export const PATHS: Record<Group, string> = {
  attack: '/attacks',
  source: '/attacks/sources',
  endpoint: '/stats/endpoints',
  customer: '/stats/customers',
  country: '/stats/countries',
};

export const GROUPS = Object.keys(PATHS) as Group[];

/** Reads the parameter `group`. Without a valid one, the log is not grouped. */
export function readGroup(text: string | null): Group {
  return GROUPS.find((group) => group === text) ?? 'attack';
}
