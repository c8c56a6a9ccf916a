/** Addresses that lead to another page. Pure. */

/** Mails that were sent before 0.4.0 link to the pages by the API's words. Null for any other address. */
export function movedTo(path: string, search: string): string | null {
  const present = path.replace(/^\/vps(?=\/|$)/, '/servers').replace(/^\/partitions(?=\/|$)/, '/customers');
  return present === path ? null : present + search;
}
