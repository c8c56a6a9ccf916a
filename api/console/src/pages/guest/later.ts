import { loadWords } from '../../words';
import { Later } from '../dashboard/later.svelte';

/** A component of this folder, which is fetched together with its texts. */
export function laterWithTexts<Kind>(fetch: () => Promise<{ default: Kind }>): Later<Kind> {
  return new Later(async () => (await Promise.all([fetch(), loadWords(['guest'])]))[0]);
}
