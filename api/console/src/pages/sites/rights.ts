/** What the user is offered on the pages of sites. */

import { may, reachesAll } from '../../state/session.svelte';

export const mayPair = (): boolean => reachesAll() && may('host.members') && may('replication.edit');
export const mayTakeOver = (): boolean => may('vps.takeover') && may('vps.takeover.force');
