/**
 * The search text of the attack log: words that must all match, some of them with a field. Pure.
 */

/** A word with its quoted parts; the last quotes may be open while the user types. */
const WORD = /(?:[^\s"]|"[^"]*(?:"|$))+/g;

function wordsOf(text: string): string[] {
  return text.match(WORD) ?? [];
}

function hasField(word: string, field: string): boolean {
  return word.toLowerCase().startsWith(`${field}:`);
}

/** `customer:"Acme Ltd"`. The search has no way to write a quote within quotes: it is left out. */
export function term(field: string, value: string): string {
  const plain = value.replaceAll('"', '');
  return `${field}:${/\s/.test(plain) ? `"${plain}"` : plain}`;
}

/** The value that the text gives to a field; null if it has none. */
export function fieldIn(text: string, field: string): string | null {
  const word = wordsOf(text).find((word) => hasField(word, field));
  return word === undefined ? null : word.slice(field.length + 1).replaceAll('"', '');
}

/** The text with another value of a field; null removes the field. */
export function withField(text: string, field: string, value: string | null): string {
  const others = wordsOf(text).filter((word) => !hasField(word, field));
  return [...others, ...(value === null ? [] : [term(field, value)])].join(' ');
}

/** The text with one more word. */
export function withWord(text: string, word: string): string {
  const all = wordsOf(text);
  return (all.includes(word) ? all : [...all, word]).join(' ');
}
