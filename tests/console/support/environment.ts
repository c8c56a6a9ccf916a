/** The environment variables that describe the hosts under test. */

import { execSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

/** An address that is blocked on every host at the start; by default, one from the lists. */
export const ATTACKER = process.env['PALISADE_ATTACKER'];
export const HOSTS = Number(process.env['PALISADE_HOSTS'] ?? 3);
/** The number of hosts that drop packets; the others only watch. */
export const ENFORCING = Number(process.env['PALISADE_ENFORCING'] ?? HOSTS);
/** The console's text for a block that every host enforces. */
export const EVERYWHERE = `${ENFORCING} of ${HOSTS}`;
export const SCREENSHOTS = process.env['PALISADE_SCREENSHOTS'];

/** The session that the tests share. */
export const SESSION_FILE = new URL(
  `../${process.env['PALISADE_RESULTS'] ?? 'test-results'}/session.json`,
  import.meta.url,
).pathname;

/** An unused password: removed from a JSON list, or the last line that a command prints. */
export function oneTimePassword(): string {
  const source = process.env['PALISADE_ONE_TIME_PASSWORDS'];
  if (source === undefined)
    throw new Error('PALISADE_ONE_TIME_PASSWORDS must name a JSON file or be a command');
  if (!existsSync(source)) {
    const last = execSync(source, { encoding: 'utf8' }).trimEnd().split('\n').at(-1);
    if (last === undefined || last === '') throw new Error(`this command printed no password: ${source}`);
    return last.trim();
  }
  const [next, ...rest] = JSON.parse(readFileSync(source, 'utf8')) as string[];
  if (next === undefined) throw new Error(`no passwords are left in ${source}`);
  writeFileSync(source, JSON.stringify(rest));
  return next;
}
