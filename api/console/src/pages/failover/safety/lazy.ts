/** The dialogs that several pages open, each fetched with its texts. */

import { lazyWithTexts } from '../../servers/guest/lazy';

export const lazyDefaults = () => lazyWithTexts(() => import('./DefaultsForm.svelte'), ['compute', 'safety']);
export const lazyBalance = () =>
  lazyWithTexts(() => import('./BalanceForm.svelte'), ['compute', 'failover', 'safety']);
