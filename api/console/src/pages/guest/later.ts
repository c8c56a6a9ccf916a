import { loadWords, type Part } from '../../words';
import { Later } from '../dashboard/later.svelte';

/** A component that is fetched together with its texts: by default, those of this folder. */
export function laterWithTexts<Kind>(
  fetch: () => Promise<{ default: Kind }>,
  texts: Part | Part[] = 'guest',
): Later<Kind> {
  return new Later(async () => (await Promise.all([fetch(), loadWords([texts].flat())]))[0]);
}
