/** Which tests run: all, or the share for which CI has time. */

export const RUNS_ALL = process.env['PALISADE_ALL_BROWSER_TESTS'] === '1';
/** The themes of the tests that are repeated for each theme. */
export const THEMES = RUNS_ALL ? (['light', 'dark'] as const) : (['light'] as const);
/**
 * Marks a test that CI leaves out: a variant or an error case of a flow that another test covers.
 */
export const EXTRA = { tag: '@extra' };
