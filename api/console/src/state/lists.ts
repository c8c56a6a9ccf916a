/** Changes one or several entries of the allowlist or the denylist. Each change can be undone. */

import * as api from '../lib/api';
import { instant } from '../lib/countdown';
import type { Written } from '../lib/dto';
import { words } from '../words';
import { attempt } from './attempt';
import { clock } from './clock.svelte';
import { toasts } from './toasts.svelte';

export type ListName = 'allow' | 'deny';

export interface Entry {
  network: string;
  note: string;
  /** Null means that the entry never expires. */
  expires: string | null;
}

/** The most items that the API takes in one request. */
export const MAX_AT_ONCE = 64;

/** How a change is undone: by removing the new entries, not at all, or by a custom function. */
type Undo = 'remove' | 'nothing' | (() => void);

/** Adds or replaces entries. Returns how many were written, after showing why others were not. */
export async function addToList(
  list: ListName,
  entries: readonly Entry[],
  undo: Undo = 'remove',
): Promise<number> {
  const done = await inBatches(list, entries, (batch, confirm) =>
    api.write<Written>('POST', `/lists/${list}`, { items: batch.map(item), ...confirmed(confirm) }),
  );
  const run = undo === 'remove' ? () => void removeFromList(list, done, 'nothing') : undo;
  const back = run === 'nothing' ? null : { label: words.addressMenu.undo, run };
  if (done.length > 0) toasts.show(list, words.blocks.listed[list](nameOf(done)), back);
  return done.length;
}

/** Removes entries. `undo` is 'nothing' if this call is itself an undo. */
export async function removeFromList(
  list: ListName,
  entries: readonly Entry[],
  undo: 'add' | 'nothing' = 'add',
): Promise<number> {
  const done = await inBatches(list, entries, (batch, confirm) =>
    api.write<Written>('POST', `/lists/${list}/remove`, {
      items: batch.map(({ network }) => ({ network })),
      ...confirmed(confirm),
    }),
  );
  const back =
    undo === 'nothing'
      ? null
      : { label: words.addressMenu.undo, run: () => void addToList(list, done, 'nothing') };
  if (done.length > 0) toasts.show(list, words.blocks.delisted[list](nameOf(done)), back);
  return done.length;
}

function item({ network, note, expires }: Entry): { network: string; note: string; seconds: number | null } {
  const seconds = expires === null ? null : Math.max(1, Math.ceil((instant(expires) - clock.read()) / 1000));
  return { network, note, seconds };
}

function confirmed(confirm: boolean): { confirm?: true } {
  return confirm ? { confirm } : {};
}

/** Names a single entry, or counts several. */
function nameOf(entries: readonly Entry[]): string {
  const [first, ...rest] = entries;
  return first !== undefined && rest.length === 0 ? first.network : words.blocks.entries(entries.length);
}

/** Stops at the first batch that is refused. */
export async function inBatches<Item>(
  about: string,
  items: readonly Item[],
  write: (batch: Item[], confirm: boolean) => Promise<unknown>,
): Promise<Item[]> {
  const done: Item[] = [];
  for (let start = 0; start < items.length; start += MAX_AT_ONCE) {
    const batch = items.slice(start, start + MAX_AT_ONCE);
    const answer = await attempt(about, async (confirm) => ({ answer: await write(batch, confirm) }));
    if (answer === null) break;
    done.push(...batch);
  }
  return done;
}
