/** Whether the first run is still to be offered. */

import type { Settings } from '../../protection/firewall/settings';

const KEY = 'palisade-setup-skipped';

function isSkipped(): boolean {
  try {
    return localStorage.getItem(KEY) !== null;
  } catch {
    return false;
  }
}

/** The first run is offered until a user has chosen settings, or this browser has skipped it. */
export function needsSetup(settings: Settings): boolean {
  return !settings.chosen && !isSkipped();
}

export function skipSetup(): void {
  try {
    localStorage.setItem(KEY, 'yes');
  } catch {
    // Without storage it is offered again.
  }
}
