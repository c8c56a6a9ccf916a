import { expect, test } from 'vitest';
import { formatPorts, formatSpans, readNumber, readPorts, readSpans, readWebhook } from './fields';

test('ports are read with ranges, and written back the same', () => {
  expect(readPorts('5060, 5080 - 5090 6000')).toEqual([
    { first: 5060, last: 5060 },
    { first: 5080, last: 5090 },
    { first: 6000, last: 6000 },
  ]);
  expect(formatPorts(readPorts('5060,5080-5090') ?? [])).toBe('5060, 5080-5090');
  for (const text of [
    '',
    '0',
    '65536',
    '5090-5080',
    'sip',
    '5060-',
    '50.60',
    Array.from({ length: 65 }, (_, at) => at + 1).join(),
  ])
    expect(readPorts(text)).toBeNull();
});

test('times are read in both languages, and written in the largest unit that fits', () => {
  expect(readSpans('1h, 90 min, 1 Tag')).toEqual([3600, 5400, 86_400]);
  expect(formatSpans([3600, 5400, 86_400, 61])).toBe('1 h, 90 min, 1 d, 61 s');
  for (const text of ['', '1', '59 s', '366 d', '1 h,', '1 fortnight', '-1 h'])
    expect(readSpans(text)).toBeNull();
});

test('numbers have their bounds, and a webhook is a web address or nothing', () => {
  expect(['1', ' 32 ', '33', '', '1.5', '-1'].map((text) => readNumber(text, 0, 32))).toEqual([
    1,
    32,
    null,
    null,
    null,
    null,
  ]);
  expect(
    ['', ' https://example.net/a ', 'example.net', 'ftp://example.net', 'https://'].map(readWebhook),
  ).toEqual(['', 'https://example.net/a', null, null, null]);
});
