import { loadWords, type Part } from '../../../words';
import { Lazy } from '../../protection/dashboard/lazy.svelte';

/** A lazy component that is fetched together with its texts, by default those of this folder. */
export function lazyWithTexts<Kind>(
  fetch: () => Promise<{ default: Kind }>,
  texts: Part | Part[] = 'guest',
): Lazy<Kind> {
  return new Lazy(async () => (await Promise.all([fetch(), loadWords([texts].flat())]))[0]);
}
