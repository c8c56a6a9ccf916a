/**
 * The list of active blocks: a fetched page, updated by live events and by the clock. Pure.
 *
 * ```text
 *            block (renewed)                     LINGER_MS
 *   active <────────────────── gone (lifted | unblocked) ────> dropped
 *      │  release, or until <= now   ^
 *      └─────────────────────────────┘
 * ```
 *
 * Rows never move or appear by themselves: new addresses are only counted, until the user asks for
 * them.
 */

import { instant } from './countdown';
import type { Block, Delisted, LiveEvent, Page } from './dto';
import type { BlocksFilter } from './view';

/** How long an ended row stays visible. */
export const LINGER_MS = 3000;

export interface Gone {
  how: 'lifted' | 'unblocked';
  at: number;
}

export interface Row {
  block: Block;
  gone: Gone | null;
}

export interface BlockList {
  rows: Row[];
  total: number;
  asOf: number;
  /** The {@link blockKey} of each new block that matches the filter. */
  fresh: string[];
}

/**
 * Identifies a row: an address may have blocks of several ports and at several systems, a row for
 * each.
 */
export function blockKey(block: Block): string {
  const part = block.port === null ? block.address : `${block.address} ${block.port}`;
  return block.system === undefined ? part : `${part} at ${block.system}`;
}

export function fromPage(page: Page<Block>): BlockList {
  return {
    rows: page.items.map((block) => ({ block, gone: null })),
    total: page.total,
    asOf: page.as_of,
    fresh: [],
  };
}

/** Whether the list shows no row although blocks match. */
export function hidesAll(list: BlockList): boolean {
  return list.rows.length === 0 && list.fresh.length > 0;
}

/** Whether an event is newer than a page of this log index. */
export function isAfter({ data }: LiveEvent, index: number): boolean {
  const { log_index: logIndex, as_of: asOf } = data as { log_index?: number; as_of?: number };
  return (logIndex ?? asOf ?? 0) > index;
}

export function reduceList(list: BlockList, event: LiveEvent, filter: BlocksFilter, now: number): BlockList {
  switch (event.kind) {
    case 'block':
    case 'denied':
      return withBlock(list, event.data, filter);
    case 'release':
      return withRelease(
        list,
        event.data.address,
        event.data.cause === 'expired' ? 'lifted' : 'unblocked',
        now,
      );
    case 'delisted':
      return event.data.list === 'deny' ? withoutDenial(list, event.data, now) : list;
    case 'hello':
    case 'attack':
    case 'allowed':
    case 'settings':
    case 'hosts':
    case 'resync':
      return list;
  }
}

/** The list at `now`: expired rows are marked, and removed {@link LINGER_MS} later. */
export function passTime(list: BlockList, now: number): BlockList {
  const due = list.rows.some((row) => isOver(row, now) || hasLingered(row, now));
  if (!due) return list;
  const kept = list.rows.filter((row) => !hasLingered(row, now));
  return {
    ...list,
    total: list.total - (list.rows.length - kept.length),
    rows: kept.map((row) => (isOver(row, now) ? { ...row, gone: { how: 'lifted', at: now } } : row)),
  };
}

/**
 * The list after a gap in the stream, from a page with all matching blocks: visible rows are
 * updated or marked as gone, new ones are counted, nothing moves.
 */
export function catchUp(list: BlockList, all: Page<Block>, filter: BlocksFilter, now: number): BlockList {
  const current = new Map(all.items.map((block) => [blockKey(block), block]));
  const rows = list.rows.map((row): Row => {
    const block = current.get(blockKey(row.block));
    if (block !== undefined) return { block, gone: null };
    return row.gone === null ? { ...row, gone: { how: 'lifted', at: now } } : row;
  });
  const before: BlockList = { ...list, rows, fresh: list.fresh.filter((key) => current.has(key)) };
  return all.items.reduce((soFar, block) => withBlock(soFar, block, filter), before);
}

/** The list after a denial has ended: a block that it covered shows again, in the same row. */
export function uncover(list: BlockList, blocks: readonly Block[]): BlockList {
  const current = new Map(blocks.map((block) => [blockKey(block), block]));
  const rows = list.rows.map((row): Row => {
    const block = row.gone === null ? undefined : current.get(blockKey(row.block));
    return block === undefined ? row : { block, gone: null };
  });
  return { ...list, rows };
}

/**
 * Whether the filter would show this block; the host's own answer decides once the list is fetched
 * again.
 */
export function matches(block: Block, { q, type, sanction, country }: BlocksFilter): boolean {
  if (type !== '' && block.type !== type) return false;
  if (sanction !== '' && block.sanction !== sanction) return false;
  if (country !== '' && block.country !== undefined && block.country !== country) return false;
  if (q === '' || q.includes('/')) return true;
  const wanted = q.toLowerCase();
  return [block.address, block.user_agent, block.rule, block.by, block.note, block.victim].some((text) =>
    text?.toLowerCase().includes(wanted),
  );
}

function withBlock(list: BlockList, block: Block, filter: BlocksFilter): BlockList {
  const key = blockKey(block);
  if (list.rows.some((row) => blockKey(row.block) === key)) {
    return {
      ...list,
      rows: list.rows.map((row) =>
        blockKey(row.block) === key && block.log_index >= row.block.log_index ? { block, gone: null } : row,
      ),
    };
  }
  const isKnown = block.log_index <= list.asOf || list.fresh.includes(key);
  if (isKnown || !matches(block, filter)) return list;
  return { ...list, fresh: [...list.fresh, key] };
}

function withRelease(list: BlockList, address: string, how: Gone['how'], now: number): BlockList {
  return {
    ...list,
    fresh: list.fresh.filter((freshKey) => freshKey !== address && !freshKey.startsWith(`${address} `)),
    rows: list.rows.map((row) =>
      row.block.address === address && row.gone === null ? { ...row, gone: { how, at: now } } : row,
    ),
  };
}

/** Removes only the row of the denial. A temporary block of the same address stays. */
function withoutDenial(list: BlockList, { network, cause }: Delisted, now: number): BlockList {
  const gone: Gone = { how: cause === 'expired' ? 'lifted' : 'unblocked', at: now };
  const isMeant = ({ block, gone }: Row) =>
    block.address === network && block.sanction === 'permanent' && gone === null;
  return { ...list, rows: list.rows.map((row) => (isMeant(row) ? { ...row, gone } : row)) };
}

function isOver(row: Row, now: number): boolean {
  return row.gone === null && row.block.until !== null && instant(row.block.until) <= now;
}

function hasLingered(row: Row, now: number): boolean {
  return row.gone !== null && now - row.gone.at >= LINGER_MS;
}
