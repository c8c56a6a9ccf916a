import { expect, test } from 'vitest';
import openapi from '../../../golden/openapi.json?raw';
import { common } from '../words/de/common';
import { errors as german } from '../words/de/errors';
import { errorText, translateError } from './error-text';
import { readProblem } from './problem';

test('German has words for every code of the API', () => {
  const codes: string[] = JSON.parse(openapi).components.schemas.Problem.properties.code.enum;
  expect(codes.length).toBeGreaterThan(100);
  expect(
    codes.filter(
      (code) =>
        common.failure.byCode[code] === undefined && translateError(german, code, 'English') === 'English',
    ),
  ).toEqual([]);
});

test('the words of the host stay where they have the figures', async () => {
  expect(translateError(german, 'quota_exceeded', '3 of 2 servers')).toBe(
    'Das Kontingent reicht nicht. Der Host meldet auf Englisch: 3 of 2 servers',
  );
  expect(await errorText('quota_exceeded', '3 of 2 servers')).toBe('Over quota: 3 of 2 servers');
});

test('a form shows the message without advice for the shell, and beside its field without the name', async () => {
  const body = {
    code: 'invalid_field',
    detail: 'port: 0 is too low; add --port 25',
    brief: 'port: 0 is too low',
    reason: '0 is too low',
  };
  const read = (members: object) => readProblem(Response.json(members, { status: 422 }));
  expect(await read(body)).toMatchObject({ message: body.brief, reason: body.reason });
  expect(await read({ code: body.code, detail: 'no' })).toMatchObject({ message: 'no', reason: 'no' });
});
