import { expect, test } from 'vitest';
import openapi from '../../../golden/openapi.json?raw';
import { common } from '../words/de/common';
import { errors as german } from '../words/de/errors';
import { errorText, withoutShellAdvice, worded } from './error-text';

test('German has words for every code of the API', () => {
  const codes: string[] = JSON.parse(openapi).components.schemas.Problem.properties.code.enum;
  expect(codes.length).toBeGreaterThan(100);
  expect(
    codes.filter(
      (code) => common.failure.byCode[code] === undefined && worded(german, code, 'English') === 'English',
    ),
  ).toEqual([]);
});

test('the words of the host stay where they have the figures', async () => {
  expect(worded(german, 'quota_exceeded', '3 of 2 servers')).toBe(
    'Das Kontingent reicht nicht. (Der Host meldet: 3 of 2 servers)',
  );
  expect(await errorText('quota_exceeded', '3 of 2 servers')).toBe('Over quota: 3 of 2 servers');
});

test('advice for the shell is left out, unless only a shell can do it', () => {
  expect(withoutShellAdvice("'x' is no host; `palisade cluster status` shows them")).toBe("'x' is no host");
  expect(withoutShellAdvice('it is not on btrfs; for a pool in a file, add `--loop 8G`')).toBe(
    'it is not on btrfs',
  );
  expect(withoutShellAdvice('it has no engine service; run `palisade storage init` there')).toContain(
    'storage init',
  );
});
