/**
 * Untrusted text. It only ever becomes a text node; this escapes characters that could hide,
 * reorder or break the text around it. The API does the same: this is a second line of defence.
 */

/** Longer text is cut. */
export const SHOWN_CHARACTERS = 200;

/**
 * Controls, format characters (bidi, zero width, tags), line and paragraph separators, lone
 * surrogates, private use.
 */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}\p{Co}\u115f\u1160\u3164\uffa0\u2800]/u;

function escape(character: string): string {
  const code = character.codePointAt(0) ?? 0;
  return code > 0xffff ? `\\u{${code.toString(16)}}` : `\\u${code.toString(16).padStart(4, '0')}`;
}

/** The whole text, with every invisible character escaped. */
export function escapeInvisible(text: string): string {
  return text.replaceAll(new RegExp(INVISIBLE, 'gu'), escape);
}

/** The text with every invisible character escaped, cut after {@link SHOWN_CHARACTERS}. */
export function safeText(text: string): string {
  let shown = '';
  let length = 0;
  for (const character of text) {
    if (length === SHOWN_CHARACTERS) return `${shown}…`;
    shown += INVISIBLE.test(character) ? escape(character) : character;
    length += 1;
  }
  return shown;
}

/** Adds a full stop to a host's reason, so that it can stand among other sentences. */
export function sentence(reason: string): string {
  const shown = safeText(reason);
  return /[.!?…]$/.test(shown) ? shown : `${shown}.`;
}
