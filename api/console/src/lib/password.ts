/** Checks a new password before it is sent. Pure. */

import { words } from '../words';

/** The host refuses fewer characters. */
const SHORTEST = 12;

/** The field that is wrong and why; null if the password can be sent. */
export function passwordProblem(password: string, repeated: string): [field: string, text: string] | null {
  if ([...password].length < SHORTEST) return ['password', words.access.passwordShort];
  return password === repeated ? null : ['repeated', words.access.passwordsDiffer];
}
