import type { Page } from '@playwright/test';

/**
 * Frequent English words that German lacks. A part of a name, a path or an option does not count.
 */
const ENGLISH =
  /(?<![^\s(“])(?:the|is|are|were|not|no|has|have|and|of|to|for|with|from|its?|this|that|does|can|cannot|by|on|at|or)(?=\s|[.,:;]?$)/i;

/** The English texts that a page shows or reads out, apart from commands and quoted messages. */
export async function englishOn(page: Page): Promise<string[]> {
  const texts = await page
    .locator('body *')
    .evaluateAll((elements) =>
      elements
        .filter(
          (element) =>
            (element.closest('select') ?? element).checkVisibility() && element.closest('pre, code') === null,
        )
        .flatMap((element) => [
          ...Array.from(element.childNodes, (node) => (node instanceof Text ? node.data : '')),
          ...['title', 'aria-label', 'placeholder'].map((name) => element.getAttribute(name) ?? ''),
        ]),
    );
  // A word alone may be the code of a country.
  return [...new Set(texts.map((text) => text.trim()))].filter(
    (text) => /\s/.test(text) && ENGLISH.test(text),
  );
}
