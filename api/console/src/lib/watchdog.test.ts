import { expect, test } from 'vitest';
import { Watchdog } from './watchdog';

/** A watchdog whose host answers, refuses (false) or is dead (null). */
function watched(answer: boolean | null) {
  const host = { answer, asked: [] as AbortSignal[], changes: [] as boolean[] };
  const watchdog = new Watchdog(
    (signal) => {
      host.asked.push(signal);
      return host.answer === null ? new Promise(() => {}) : Promise.resolve(host.answer);
    },
    (isSilent) => host.changes.push(isSilent),
  );
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) await Promise.resolve(watchdog.tick());
  };
  return { host, watchdog, pass };
}

test('a host that is heard is not asked', async () => {
  const { host, watchdog, pass } = watched(null);
  for (let round = 0; round < 10; round += 1) await pass(2).then(() => watchdog.heard());
  expect(host).toMatchObject({ asked: [], changes: [] });
});

test('a quiet host that answers is never silent', async () => {
  const { host, pass } = watched(true);
  await pass(60);
  expect(host.changes).toEqual([]);
});

test.each([null, false])('a host is silent after ten seconds, until it answers (%s)', async (answer) => {
  const { host, pass } = watched(answer);
  await pass(9);
  expect(host.changes).toEqual([]);
  await pass(1);
  expect(host.changes).toEqual([true]);
  await pass(60);
  host.answer = true;
  await pass(10);
  expect(host.changes).toEqual([true, false]);
});

test('requests to a dead host do not pile up', async () => {
  const { host, pass } = watched(null);
  await pass(30);
  expect(host.asked.map(({ aborted }) => aborted)).toEqual([true, true, false]);
});
