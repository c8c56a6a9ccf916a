import { expect, test } from 'vitest';
import { SHOWN_CHARACTERS, sentence, safeText } from './text';

test('plain and accented text stays as it is', () => {
  expect(safeText('friendly-scanner')).toBe('friendly-scanner');
  expect(safeText('Телефон 电话 <script>')).toBe('Телефон 电话 <script>');
});

test('characters that hide or reorder text are written out', () => {
  expect(safeText('a\u202eb')).toBe('a\\u202eb');
  expect(safeText('\u0000\u001b[31m\r\n')).toBe('\\u0000\\u001b[31m\\u000d\\u000a');
  expect(safeText('\u200b\ufeff\u2028')).toBe('\\u200b\\ufeff\\u2028');
  expect(safeText('\u{e0041}')).toBe('\\u{e0041}');
  expect(safeText('\ud800')).toBe('\\ud800');
});

test('long text is cut between characters, not inside one', () => {
  expect(safeText('😀'.repeat(SHOWN_CHARACTERS + 1))).toBe(`${'😀'.repeat(SHOWN_CHARACTERS)}…`);
  expect(safeText('x'.repeat(SHOWN_CHARACTERS))).toHaveLength(SHOWN_CHARACTERS);
});

test('a reason becomes a sentence, once', () => {
  expect(sentence('lacks CAP_NET_ADMIN (run as root)')).toBe('lacks CAP_NET_ADMIN (run as root).');
  expect(sentence('it gave no reason.')).toBe('it gave no reason.');
});
