/**
 * Reads the fields of a form. An invalid field throws the same problem that the host would return.
 * Pure.
 */

import { words } from '../../words';
import { Problem } from '../../lib/problem';
import { readSize, readWhole } from './units';

/** Refuses a field as the host would. Call it within `Sending.run`. */
export function refuse(field: string, text: string): never {
  throw new Problem(422, 'invalid_field', text, null, { field });
}

export const whole = (field: string, text: string, min: number, max: number): number =>
  readWhole(text, min, max) ?? refuse(field, words.compute.notWhole(text, min, max));
export const bytes = (field: string, text: string): number =>
  readSize(text) ?? refuse(field, words.compute.notSize(text));
/** An empty field is left out of the request. */
export const given = (text: string): string | undefined => text.trim() || undefined;
