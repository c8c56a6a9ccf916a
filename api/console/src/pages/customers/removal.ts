/** Removes a customer, after showing what will be deleted. */

import { words } from '../../words';
import * as api from '../../lib/api';
import { safeText } from '../../lib/text';
import { attempt } from '../../state/attempt';
import { questions } from '../../state/questions.svelte';
import { may, sessions } from '../../state/session.svelte';
import type { Quotas } from '../compute/dto';
import { announceDone } from '../compute/writes';

/** The question shows at most this many names of each kind. */
const NAMED = 5;

function whatGoes({ copies, ...named }: NonNullable<Quotas['contents']>): string[] {
  const texts = words.customers.contents;
  const firstNames = (names: string[]) =>
    names.slice(0, NAMED).map(safeText).join(', ') +
    (names.length > NAMED ? ` (+${names.length - NAMED})` : '');
  const kinds = (Object.keys(named) as (keyof typeof named)[]).filter((kind) => named[kind].length > 0);
  return [
    ...kinds.map((kind) => `${texts[kind]}: ${firstNames(named[kind])}.`),
    ...(copies > 0 ? [`${texts.copies}: ${copies}.`] : []),
  ];
}

/** Returns whether the removal has begun. */
export async function remove(name: string): Promise<boolean> {
  const texts = words.customers;
  const path = `/partitions/${name}`;
  // A user who cannot see what would be deleted may remove only an empty customer.
  const shown = may('vps.read') ? await attempt(name, () => api.get<Quotas>(path)) : { contents: null };
  if (shown === null) return false;
  const goes = shown.contents === null ? [] : whatGoes(shown.contents);
  const isEmpty = goes.length === 0;
  const question = { title: words.access.removeNamed(name), yes: words.access.remove };
  if (
    !(await questions.ask(
      isEmpty
        ? { ...question, text: texts.onlyListsGo }
        : { ...question, text: [texts.allGoes, ...goes, texts.usageStays].join(' '), typed: name },
    ))
  )
    return false;
  if ((await attempt(name, () => api.write('DELETE', isEmpty ? path : `${path}?contents=true`))) === null)
    return false;
  // Forms take their list of customers from the session.
  await sessions.refresh();
  announceDone(name, isEmpty ? words.access.removed(name) : texts.beingRemoved(name));
  return true;
}
