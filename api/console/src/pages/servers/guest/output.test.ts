import { expect, test } from 'vitest';
import { keepEnd, MAX_KEPT, plainText } from './output';

test('colours, titles and links are removed, and their text stays', () => {
  expect(plainText('[\x1b[0;32m  OK  \x1b[0m] Started\r\r\n\x1b]0;title\x07\x1b(Bnext')).toBe(
    '[  OK  ] Started\nnext',
  );
  expect(plainText('\x1b]8;;https://example.com\x1b\\here\x1b]8;;\x1b\\')).toBe('here');
  expect(plainText('half\x1b[0;3')).toBe('half');
});

test('a guest cannot hide or reorder what it has printed', () => {
  expect(plainText('failed\rpassed')).toBe('failed\npassed');
  expect(plainText('\x1b]0;never ended\nnext line')).toBe('\nnext line');
  expect(plainText('a\u202eb\x08\tgrün <b>')).toBe('a\\u202eb\\u0008\tgrün <b>');
});

test('long output keeps its end, in whole lines', () => {
  expect(keepEnd('short\n')).toBe('short\n');
  expect(keepEnd(`${'x'.repeat(MAX_KEPT)}\nlast\n`)).toBe('last\n');
  expect(keepEnd(`${'x'.repeat(MAX_KEPT)}\n`)).toHaveLength(MAX_KEPT);
});
