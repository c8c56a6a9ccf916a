/**
 * The errors of requests, in English: mostly the host's own words. A key is one code, or several
 * with spaces between them.
 */

export const errors = {
  /** Texts that stand in place of the host's words. */
  whole: {} as Record<string, string>,
  /** Texts that stand before the host's words, which have the input and the numbers. */
  leads: { quota_exceeded: 'Over quota:', no_capacity: 'No room:' } as Record<string, string>,
  withDetail: (lead: string, detail: string) => `${lead} ${detail}`,
};
