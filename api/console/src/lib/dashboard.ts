/** The dashboard's state: a fetched summary, updated by live events. Pure. */

import type { Attack, Block, LiveEvent, Summary } from './dto';
import { blockKey } from './list';

/** The number of rows in each of the dashboard's two lists. */
export const LATEST = 8;

/**
 * The summary after one event. Attacks are counted at once. Only the host can count blocked
 * addresses, since a block may renew another, so {@link wantsRefresh} asks for a new summary.
 */
export function reduceSummary(summary: Summary, event: LiveEvent): Summary {
  switch (event.kind) {
    case 'attack':
      return withAttack(summary, event.data);
    case 'block':
    case 'denied':
      return withBlock(summary, event.data);
    case 'release':
      return {
        ...summary,
        latest_blocks: summary.latest_blocks.filter((block) => block.address !== event.data.address),
      };
    case 'hello':
    case 'allowed':
    case 'delisted':
    case 'settings':
    case 'hosts':
    case 'resync':
      return summary;
  }
}

export function wantsRefresh(event: LiveEvent): boolean {
  switch (event.kind) {
    case 'block':
    case 'release':
    case 'denied':
    case 'allowed':
    case 'delisted':
    case 'settings':
    case 'hello':
    case 'resync':
      return true;
    case 'attack':
    case 'hosts':
      return false;
  }
}

function withAttack(summary: Summary, attack: Attack): Summary {
  // The stream repeats attacks after a reconnection, and the fetched summary already has them.
  if (attack.log_index <= summary.as_of) return summary;
  if (summary.latest_attacks.some((listed) => listed.id === attack.id)) return summary;
  const minutes = [...summary.attacks_per_minute];
  minutes.push((minutes.pop() ?? 0) + 1);
  return {
    ...summary,
    attacks: {
      last_hour: summary.attacks.last_hour + 1,
      last_24_hours: summary.attacks.last_24_hours + 1,
      total: summary.attacks.total + 1,
    },
    attacks_per_minute: minutes,
    by_type: { ...summary.by_type, [attack.type]: summary.by_type[attack.type] + 1 },
    latest_attacks: [attack, ...summary.latest_attacks].slice(0, LATEST),
  };
}

function withBlock(summary: Summary, block: Block): Summary {
  if (block.log_index <= summary.as_of) return summary;
  const others = summary.latest_blocks.filter((listed) => blockKey(listed) !== blockKey(block));
  return { ...summary, latest_blocks: [block, ...others].slice(0, LATEST) };
}
