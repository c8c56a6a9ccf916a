/** Shows the times in a host's sentence as the page shows all others. Pure. */

import { shortTime } from './format';

/** Untrusted text in quotes, or a time in UTC. */
const PARTS = /"[^"]*"|(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d) UTC/g;

/** The sentence with times in the reader's zone. Quoted text stays as it is. */
export function forPage(sentence: string, now: number): string {
  return sentence.replaceAll(PARTS, (part, day?: string, time?: string) => {
    const at = `${day}T${time}Z`;
    return day === undefined || Number.isNaN(Date.parse(at)) ? part : shortTime(at, now);
  });
}
