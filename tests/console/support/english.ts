import type { Page } from '@playwright/test';

/** Frequent English words that German lacks. A part of a name, a path or an option does not count. */
const ENGLISH =
  /(?<![^\s(“])(?:the|is|are|were|not|no|has|have|and|of|to|for|with|from|its?|this|that|does|can|cannot|by|on|at|or)(?=\s|[.,:;]?$)/i;

/** The English texts that a page shows or reads out, apart from commands and quoted messages. */
export async function englishOn(page: Page): Promise<string[]> {
  const texts = await page
    .locator('body *')
    .evaluateAll((all) =>
      all
        .filter(
          (one) => (one.closest('select') ?? one).checkVisibility() && one.closest('pre, code') === null,
        )
        .flatMap((one) => [
          ...Array.from(one.childNodes, (node) => (node instanceof Text ? node.data : '')),
          ...['title', 'aria-label', 'placeholder'].map((name) => one.getAttribute(name) ?? ''),
        ]),
    );
  // A word alone may be the code of a country.
  return [...new Set(texts.map((text) => text.trim()))].filter(
    (text) => /\s/.test(text) && ENGLISH.test(text),
  );
}
