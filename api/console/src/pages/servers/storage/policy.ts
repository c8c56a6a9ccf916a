/** The addresses that a network gives, and what its servers reach, as a form has them. Pure. */

import type { Network } from '../../compute/dto';

export interface Policy {
  /** It is empty for the whole range. */
  give: string;
  open_to: string[];
  /** It holds the names of customers, or only `all`. */
  offered_to: string[];
  reaches_console: boolean;
  /** The entries are separated by commas or spaces. */
  reaches: string;
}

/** The defaults for a new network. */
export function policyOf(network: Pick<Network, keyof Policy> | null): Policy {
  return {
    give: network?.give ?? '',
    open_to: [...(network?.open_to ?? [])],
    offered_to: [...(network?.offered_to ?? [])],
    reaches_console: network?.reaches_console ?? false,
    reaches: network?.reaches.join(', ') ?? '',
  };
}

/** Returns only what differs, so that another user's change of the rest stays. */
export function changedPolicy(
  original: Policy,
  draft: Policy,
): Partial<Omit<Policy, 'reaches'> & { reaches: string[] }> {
  const reaches = draft.reaches.split(/[\s,]+/).filter(Boolean);
  const give = draft.give.trim();
  return {
    ...(give !== original.give && { give }),
    ...(draft.open_to.toSorted().join() !== original.open_to.toSorted().join() && { open_to: draft.open_to }),
    ...(draft.offered_to.toSorted().join() !== original.offered_to.toSorted().join() && {
      offered_to: draft.offered_to,
    }),
    ...(draft.reaches_console !== original.reaches_console && { reaches_console: draft.reaches_console }),
    ...(reaches.join(', ') !== original.reaches && { reaches }),
  };
}

/**
 * The customers to which a network can be opened. All customers reach a network of `system`, and
 * `system` reaches all networks.
 */
export function customersOtherThan(owner: string, customers: readonly string[]): string[] {
  return owner === 'system'
    ? []
    : [...new Set(customers)].filter((name) => name !== owner && name !== 'system');
}
