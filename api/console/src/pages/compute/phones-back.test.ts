import { expect, test } from 'vitest';
import { phonesBack } from './phones-back';

test('a count of phones names the offices that are missing', () => {
  const all = { phones: 420, back: 420, unheard: 0, offices: [], detail: '' };
  expect(phonesBack(all)).toBe('420 of 420 phones are back.');
  const offices = [{ address: '203.0.113.7', phones: 5 }];
  expect(phonesBack({ ...all, back: 412, unheard: 1, offices }, true)).toBe(
    'So far: 412 of 420 phones are back. Missing: 5 at 203.0.113.7, 2 elsewhere. 1 phone on UDP is not seen yet.',
  );
});
