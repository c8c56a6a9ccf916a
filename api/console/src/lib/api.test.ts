import { afterEach, expect, test, vi } from 'vitest';
import { connect, get, signOut, write } from './api';

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
  connect({ at: () => null, isReadOnly: () => false });
});

test('a host that has not read the past yet is asked again, and its progress is reported', async () => {
  const notYet = (code: string, more = {}) =>
    Response.json({ code, title: code, detail: code, status: 503, ...more }, { status: 503 });
  const answers = [
    notYet('busy'),
    notYet('still_folding', { folded: 10, upto: 40 }),
    notYet('still_folding', { folded: 30, upto: 40 }),
    Response.json({ total: 3 }),
  ];
  const shares: (number | null)[] = [];
  connect({ onProgress: (share) => shares.push(share) });
  vi.stubGlobal('fetch', () => Promise.resolve(answers.shift()));
  vi.useFakeTimers();
  vi.setTimerTickMode('nextTimerAsync');
  expect(await get('/blocks')).toEqual({ total: 3 });
  expect(shares).toEqual([0.25, 0.75, null]);
});

test('the moment joins the query of a path, and the time of the past does not set the clock', async () => {
  const fetch = vi.fn((_url: string) => Promise.resolve(Response.json({ now: '2026-01-02T12:00:00Z' })));
  const onServerTime = vi.fn();
  const onPastTime = vi.fn();
  vi.stubGlobal('fetch', fetch);
  connect({ at: () => '7', onServerTime, onPastTime });
  await get('/backups?dataset=daily', { per: 5 });
  expect(fetch.mock.calls[0]?.[0]).toBe('/api/v1/backups?dataset=daily&at=7&per=5');
  expect(onPastTime).toHaveBeenCalledWith('7', '2026-01-02T12:00:00Z');
  expect(onServerTime).not.toHaveBeenCalled();
});

test('no change leaves the browser while it shows the past, but the user can sign out', async () => {
  const fetch = vi.fn(() => Promise.resolve(new Response(null, { status: 204 })));
  vi.stubGlobal('fetch', fetch);
  connect({ isReadOnly: () => true });
  await expect(write('DELETE', '/vps/1')).rejects.toThrow('Nothing can be changed in the past');
  await expect(write('DELETE', '/sessions/1')).rejects.toThrow('Nothing can be changed in the past');
  expect(fetch).not.toHaveBeenCalled();
  await signOut();
  expect(fetch).toHaveBeenCalledOnce();
});

test('a change whose harm the host names is repeated only if the user accepts that', async () => {
  const harm = 'that would cut off 2 working phones';
  const fetch = vi.fn((url: string) =>
    Promise.resolve(
      url.endsWith('?confirm=true')
        ? Response.json({ log_index: 7 })
        : Response.json({ code: 'would_harm', detail: harm, harm }, { status: 409 }),
    ),
  );
  vi.stubGlobal('fetch', fetch);
  connect({ acceptsHarm: () => Promise.resolve(false) });
  await expect(write('POST', '/blocks', {})).rejects.toThrow('Nothing was changed');
  expect(fetch).toHaveBeenCalledOnce();
  connect({ acceptsHarm: (named) => Promise.resolve(named === harm) });
  expect(await write('POST', '/blocks', {})).toEqual({ log_index: 7 });
});
