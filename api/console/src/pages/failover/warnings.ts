/** What another host would mean for the addresses of servers. Pure. */

import { words } from '../../words';
import { escapeInvisible } from '../../lib/text';
import type { Server } from '../compute/dto';

export interface Warning {
  text: string;
  isNote: boolean;
  names: string[];
}

/**
 * Lists each warning once, with its servers, and mere notes last. An unknown code gets the host's
 * text.
 */
export function warningsOf(servers: readonly Server[]): Warning[] {
  const texts: Record<string, ((network: string) => string) | undefined> = words.failover.warnings;
  const found = new Map<string, Warning>();
  for (const { name, move_warnings: warnings } of servers) {
    for (const { code, network, detail } of warnings) {
      const text = texts[code]?.(network) ?? escapeInvisible(detail);
      const warning = found.get(text) ?? { text, isNote: code === 'nat_changes', names: [] };
      if (!warning.names.includes(name)) warning.names.push(name);
      found.set(text, warning);
    }
  }
  return [...found.values()].sort((a, b) => Number(a.isNote) - Number(b.isNote));
}
