/** The dialogs that several pages open, each fetched with its texts. */

import { laterWithTexts } from '../guest/later';

export const laterDefaults = () =>
  laterWithTexts(() => import('./DefaultsForm.svelte'), ['compute', 'safety']);
export const laterBalance = () =>
  laterWithTexts(() => import('./BalanceForm.svelte'), ['compute', 'failover', 'safety']);
