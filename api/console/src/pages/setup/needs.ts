/** Whether the first run is still to be offered. */

import type { Settings } from '../firewall/settings';

const KEY = 'palisade-setup-skipped';

function isSkipped(): boolean {
  try {
    return localStorage.getItem(KEY) !== null;
  } catch {
    return false;
  }
}

/** Whether nobody has chosen settings yet. A new cluster makes the first change by itself: it widens the scope of blocks. */
export function isUnchosen({ version, block_scope }: Settings): boolean {
  return version === 0 || (version === 1 && block_scope === 'servers');
}

/** Until somebody has chosen settings, or this browser has skipped it. */
export function needsSetup(settings: Settings): boolean {
  return isUnchosen(settings) && !isSkipped();
}

export function skipSetup(): void {
  try {
    localStorage.setItem(KEY, 'yes');
  } catch {
    // Without storage it is offered again.
  }
}
