import { expect, test } from 'vitest';
import document from '../../../golden/openapi.json?raw';
import { hasPast, pageHasPast } from './past';

type Paths = Record<string, { get?: { parameters?: { $ref?: string }[] } }>;

test('the console asks for the past exactly where the API has one', () => {
  const reads = Object.entries((JSON.parse(document) as { paths: Paths }).paths).filter(
    ([, { get }]) => get !== undefined,
  );
  const documented = reads
    .filter(([, { get }]) => get?.parameters?.some(({ $ref }) => $ref?.endsWith('/At')))
    .map(([path]) => path);
  expect(reads.map(([path]) => path).filter((path) => hasPast(path, true))).toEqual(documented);
});

test('a user who reaches only some partitions gets the past of the protection alone', () => {
  expect(['/blocks?q=x', '/vps?per=1', '/alerts'].map((path) => hasPast(path, false))).toEqual([
    true,
    false,
    false,
  ]);
  expect(['/', '/servers/1', '/users'].map((path) => pageHasPast(path, false))).toEqual([true, false, false]);
});

test('pages of live data show the present to everybody', () => {
  const pages = ['/cluster', '/settings/sessions', '/settings/notifications', '/account', '/account/tokens'];
  expect(pages.filter((path) => pageHasPast(path, true))).toEqual(['/account/tokens']);
});
