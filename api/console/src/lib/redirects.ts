/**
 * Mails that were sent before 0.4.0 link to pages by the API's words. Returns the new address, or
 * null for any other.
 */
export function movedTo(path: string, search: string): string | null {
  const present = path.replace(/^\/vps(?=\/|$)/, '/servers').replace(/^\/partitions(?=\/|$)/, '/customers');
  return present === path ? null : present + search;
}
