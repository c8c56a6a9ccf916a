/** A login shell in a container, and the WebSocket between that shell and a terminal. */

import type { Terminal } from '@xterm/xterm';
import { socketUrl } from '../../../lib/api';
import { inputFrames, readFrame, resizeFrame, type Ending } from './frames';

/**
 * The most output that may wait to be drawn. A browser cannot slow a WebSocket down, so a guest
 * that prints faster than the terminal draws would otherwise fill the browser's memory.
 */
const MAX_WAITING_BYTES = 16 * 1024 * 1024;
/**
 * Resets what a full-screen program may have left on: second screen, mouse, bracketed paste, hidden
 * cursor, colours.
 */
const RESET_MODES = '\x1b[?1047l\x1b[?1000l\x1b[!p';

export type ShellState = { kind: 'idle' | 'connecting' | 'open' | 'refused' | 'cut' } | Ending;

export class Shell {
  state = $state.raw<ShellState>({ kind: 'idle' });
  /** Whether output of this session was dropped because the terminal could not keep up. */
  hasDropped = $state(false);
  #socket: WebSocket | null = null;
  #waitingBytes = 0;

  constructor(
    readonly server: string,
    readonly terminal: Terminal,
  ) {
    terminal.onData((text) => this.#send(inputFrames(new TextEncoder().encode(text))));
    // Old mouse reports are bytes, not UTF-8.
    terminal.onBinary((text) =>
      this.#send(inputFrames(Uint8Array.from(text, (character) => character.charCodeAt(0)))),
    );
    terminal.onResize(({ cols, rows }) => this.#send([resizeFrame(cols, rows)]));
  }

  /** Starts a new shell below the output of the previous one. */
  connect(): void {
    if (this.state.kind !== 'idle') this.terminal.write(`${RESET_MODES}\r\n`);
    this.close();
    this.state = { kind: 'connecting' };
    this.hasDropped = false;
    const socket = new WebSocket(socketUrl(`/vps/${this.server}/exec`));
    this.#socket = socket;
    socket.binaryType = 'arraybuffer';
    socket.onopen = () => {
      socket.send(
        JSON.stringify({
          command: [],
          user: null,
          env: [],
          terminal: { columns: this.terminal.cols, rows: this.terminal.rows },
        }),
      );
      this.state = { kind: 'open' };
    };
    socket.onmessage = ({ data }) => data instanceof ArrayBuffer && this.#receive(new Uint8Array(data));
    socket.onclose = () => (this.state = { kind: this.state.kind === 'connecting' ? 'refused' : 'cut' });
  }

  /** Closes the connection, and the host then ends the shell. */
  close(): void {
    if (this.#socket === null) return;
    this.#socket.onopen = null;
    this.#socket.onmessage = null;
    this.#socket.onclose = null;
    this.#socket.close();
    this.#socket = null;
  }

  #send(frames: Uint8Array<ArrayBuffer>[]): void {
    if (this.#socket?.readyState === WebSocket.OPEN) for (const frame of frames) this.#socket.send(frame);
  }

  #receive(frame: Uint8Array<ArrayBuffer>): void {
    const received = readFrame(frame);
    if (received === null) return;
    if (received.kind === 'output') return this.#draw(received.bytes);
    this.close();
    this.state = received;
  }

  #draw(bytes: Uint8Array): void {
    if (this.#waitingBytes > MAX_WAITING_BYTES) {
      this.hasDropped = true;
      return;
    }
    this.#waitingBytes += bytes.length;
    this.terminal.write(bytes, () => (this.#waitingBytes -= bytes.length));
  }
}
