import { expect, test } from 'vitest';
import { shortTime } from '../../lib/format';
import { progressText, fallbackOf, waitOf } from './progress';
import { reasonOf } from './reason';

test('a failure is shown without its advice for the shell', () => {
  expect(reasonOf({ detail: 'not on btrfs; add `--loop 8G`', brief: 'not on btrfs' }).detail).toBe(
    'not on btrfs',
  );
});

test('a failure is worded from its code, without epochs and without losing its cause', () => {
  expect(reasonOf({ code: 'fenced', detail: 'epoch 1 < 2' })).toEqual({
    text: 'The server has moved or changed meanwhile.',
    detail: '',
  });
  expect(
    reasonOf({
      code: 'invalid',
      detail: 'vm cannot move live to host2; move it without --live, which restarts it: QEMU is older',
      cause: { code: 'not_live', name: 'host2', error: 'QEMU is older' },
    }).detail,
  ).toBe('QEMU is older');
  expect(reasonOf({ code: 'of_a_newer_host', detail: 'a\u202eb' })).toEqual({
    text: '',
    detail: 'a\\u202eb',
  });
});

test('a task says what it does and how long it needs, and names no step', () => {
  const task = {
    steps: ['snapshot' as const, 'last_send' as const],
    steps_done: 1,
    done_bytes: 2 ** 20,
    total_bytes: 11 * 2 ** 20,
    rate: { mbps: 8 },
    attempt: 2,
  };
  expect(progressText(task).replaceAll('\u00a0', ' ')).toBe(
    'Copying the data · 1 MiB of 11 MiB · 8 Mbps · about 11 s left · trying again',
  );
  expect(progressText({ ...task, steps_done: 2, done_bytes: null, rate: null, attempt: 1 })).toBe(
    'In progress',
  );
});

test('the wait of a takeover ends at a time of the page’s zone, and an unknown wait stays as it is', () => {
  const silent = { code: 'host_silent', host: 'proc1', lease_seconds: 65 } as const;
  const wait = waitOf({ waits_for: '', wait: { ...silent, lease_until: '2026-01-02T03:04:05Z' } }, 0);
  expect(wait.text).toBe(
    `Host proc1 does not answer. The takeover waits 1 min 5 s for the end of the lease, until ${shortTime('2026-01-02T03:04:05Z', 0)}.`,
  );
  expect(
    waitOf(
      { waits_for: '', wait: { code: 'engines_silent', host: 'a', lease_seconds: 9, lease_until: null } },
      0,
    ).text,
  ).toMatch(/^The engine service of host a .* up to 9 s /);
  expect(waitOf({ waits_for: 'the moon', wait: null }, 0)).toEqual({ text: '', detail: 'the moon' });
});

test('a full copy is explained without the ids of recovery points', () => {
  expect(
    fallbackOf({
      fallback_reason: 'recovery point 01',
      fallback: { code: 'no_base', name: null, error: null },
    }),
  ).toMatchObject({ text: expect.stringContaining('everything'), detail: '' });
  const fallback = { code: 'incremental_failed', name: null, error: 'clone not found' } as const;
  expect(fallbackOf({ fallback_reason: '', fallback }).detail).toBe('clone not found');
});
