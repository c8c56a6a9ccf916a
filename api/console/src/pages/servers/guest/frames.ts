/** The binary messages of `GET /vps/{vps}/exec`. The first byte of each is its kind. Pure. */

const DATA = 0;
const ERRORS = 1;
const RESIZE = 3;
const EXIT = 4;
const FAILURE = 5;
/** The most bytes that the host accepts after the first byte of a message. */
export const MAX_BODY = 256 * 1024;

type Bytes = Uint8Array<ArrayBuffer>;

/** The last message of a session. */
export type Ending = { kind: 'exit'; code: number } | { kind: 'failure'; code: string; detail: string };
export type Received = { kind: 'output'; bytes: Bytes } | Ending;

/** The messages that carry this input. A long paste needs several. */
export function inputFrames(input: Uint8Array): Bytes[] {
  return Array.from({ length: Math.ceil(input.length / MAX_BODY) }, (_, index) => {
    const body = input.subarray(index * MAX_BODY, (index + 1) * MAX_BODY);
    const frame = new Uint8Array(1 + body.length);
    frame[0] = DATA;
    frame.set(body, 1);
    return frame;
  });
}

export function resizeFrame(columns: number, rows: number): Bytes {
  return Uint8Array.of(RESIZE, columns >> 8, columns, rows >> 8, rows);
}

/** Returns null for a message that this console does not know, which a newer host may send. */
export function readFrame(frame: Bytes): Received | null {
  const [kind, first] = frame;
  const body = frame.subarray(1);
  if (kind === DATA || kind === ERRORS) return { kind: 'output', bytes: body };
  if (kind === EXIT && first !== undefined) return { kind: 'exit', code: first };
  if (kind !== FAILURE) return null;
  const [code = '', ...detail] = new TextDecoder().decode(body).split(' ');
  return { kind: 'failure', code, detail: detail.join(' ') };
}
