import { afterEach, expect, test, vi } from 'vitest';
import { get } from './api';

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test('a host that has not read the past yet is asked again', async () => {
  const notYet = (code: string) => Response.json({ code, title: code, detail: code, status: 503 }, { status: 503 });
  const answers = [notYet('busy'), notYet('still_folding'), Response.json({ total: 3 })];
  vi.stubGlobal('fetch', () => Promise.resolve(answers.shift()));
  vi.useFakeTimers();
  vi.setTimerTickMode('nextTimerAsync');
  expect(await get('/blocks')).toEqual({ total: 3 });
});
