import { expect, test } from 'vitest';
import { fieldIn, term, withField, withWord } from './query';

test('a value with spaces is quoted', () => {
  expect(term('customer', 'Acme Ltd')).toBe('customer:"Acme Ltd"');
  expect(term('agent', 'say "x" y')).toBe('agent:"say x y"');
  expect(term('to', '10.1.35.18')).toBe('to:10.1.35.18');
});

test('a field is read, replaced and removed without touching the other words', () => {
  const text = 'scanner customer:"Acme Ltd" -type:DNS';
  expect(fieldIn(text, 'customer')).toBe('Acme Ltd');
  expect(fieldIn(text, 'type')).toBeNull();
  expect(withField(text, 'customer', 'Nord')).toBe('scanner -type:DNS customer:Nord');
  expect(withField(text, 'customer', null)).toBe('scanner -type:DNS');
});

test('quotes that are still open keep what follows together', () => {
  expect(fieldIn('agent:"Elite P', 'agent')).toBe('Elite P');
});

test('a word is added once', () => {
  expect(withWord('a b', 'c:d')).toBe('a b c:d');
  expect(withWord('a c:d', 'c:d')).toBe('a c:d');
});
