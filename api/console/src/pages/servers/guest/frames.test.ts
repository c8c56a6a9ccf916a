import { expect, test } from 'vitest';
import { inputFrames, MAX_BODY, readFrame, resizeFrame } from './frames';

test('a paste longer than one message is split, and no byte is lost', () => {
  const input = Uint8Array.from({ length: MAX_BODY + 2 }, (_, index) => index % 251);
  const frames = inputFrames(input);
  expect(frames.map((frame) => [frame[0], frame.length])).toEqual([
    [0, MAX_BODY + 1],
    [0, 3],
  ]);
  expect(frames.flatMap((frame) => [...frame.subarray(1)]).join()).toBe(input.join());
  expect(inputFrames(new Uint8Array())).toEqual([]);
});

test('a size is sent as two big-endian numbers', () => {
  expect([...resizeFrame(300, 24)]).toEqual([3, 1, 44, 0, 24]);
});

test('output, exit codes and failures are read, and other messages are ignored', () => {
  expect(readFrame(Uint8Array.of(0, 104, 105))).toEqual({ kind: 'output', bytes: Uint8Array.of(104, 105) });
  expect(readFrame(Uint8Array.of(4, 0))).toEqual({ kind: 'exit', code: 0 });
  expect(readFrame(new TextEncoder().encode('\x05not_running pbx1 is stopped'))).toEqual({
    kind: 'failure',
    code: 'not_running',
    detail: 'pbx1 is stopped',
  });
  for (const unknown of [[], [4], [9, 1]]) expect(readFrame(Uint8Array.from(unknown))).toBeNull();
});
