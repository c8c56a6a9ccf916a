/**
 * The live stream, once per browser. Browsers allow six HTTP/1.1 connections to one origin, and an
 * event stream keeps one open: the seventh tab would hang. So one tab holds a Web Lock and the
 * connection, and forwards messages through a BroadcastChannel. When it closes, another tab gets
 * the lock. Both need a secure context; without one every tab has its own connection.
 */

import { LIVE_EVENT_KINDS, type LiveEvent } from './dto';

export type StreamStatus = 'live' | 'lost';

export interface StreamListener {
  onEvent: (event: LiveEvent) => void;
  onStatus: (status: StreamStatus) => void;
  /** Called when the host refuses the stream, which may mean that the session has ended. */
  onRefused: () => void;
}

type Told = { event: LiveEvent } | { status: StreamStatus } | { ask: true } | { renew: true };

export interface Stream {
  /** Replaces the connection, which a host that has restarted no longer knows. */
  renew: () => void;
  close: () => void;
}

const NAME = 'palisade-events';
/** The first delay before a refused stream is retried; it doubles each time. */
const RETRY_FIRST_MS = 1000;
const RETRY_LONGEST_MS = 15_000;

export function openStream(url: string, listener: StreamListener): Stream {
  if (!('locks' in navigator) || !('BroadcastChannel' in globalThis)) return connectStream(url, listener);
  const channel = new BroadcastChannel(NAME);
  const stopped = new AbortController();
  let status: StreamStatus | null = null;
  /** The connection, while this tab has it. */
  let connection: Stream | null = null;
  channel.onmessage = ({ data }: MessageEvent<Told>) => {
    if ('ask' in data) {
      if (connection !== null && status !== null) channel.postMessage({ status } satisfies Told);
    } else if ('renew' in data) connection?.renew();
    else if ('event' in data) listener.onEvent(data.event);
    else listener.onStatus(data.status);
  };
  channel.postMessage({ ask: true } satisfies Told);
  const lead = (): Promise<void> =>
    new Promise((release) => {
      connection = connectStream(url, {
        onEvent: (event) => {
          listener.onEvent(event);
          channel.postMessage({ event } satisfies Told);
        },
        onStatus: (next) => {
          status = next;
          listener.onStatus(next);
          channel.postMessage({ status: next } satisfies Told);
        },
        onRefused: listener.onRefused,
      });
      stopped.signal.addEventListener('abort', () => {
        connection?.close();
        release();
      });
    });
  navigator.locks.request(NAME, { signal: stopped.signal }, lead).catch(() => {
    // The stream was stopped while another tab held the lock, so there is nothing to close.
  });
  return {
    renew: () =>
      connection === null ? channel.postMessage({ renew: true } satisfies Told) : connection.renew(),
    close: () => {
      stopped.abort();
      channel.close();
    },
  };
}

/**
 * Opens one connection. The browser reconnects by itself with the last id, but after a refusal this
 * function must do so.
 */
function connectStream(url: string, listener: StreamListener): Stream {
  let source: EventSource | null = null;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let wait = RETRY_FIRST_MS;
  const open = (): void => {
    const opened = new EventSource(url);
    source = opened;
    opened.onopen = () => {
      wait = RETRY_FIRST_MS;
      listener.onStatus('live');
    };
    opened.onerror = () => {
      listener.onStatus('lost');
      if (opened.readyState !== EventSource.CLOSED) return;
      listener.onRefused();
      timer = setTimeout(open, wait);
      wait = Math.min(wait * 2, RETRY_LONGEST_MS);
    };
    for (const kind of LIVE_EVENT_KINDS) {
      opened.addEventListener(kind, (message: MessageEvent<string>) => {
        const event = readEvent(kind, message.data);
        if (event !== null) listener.onEvent(event);
      });
    }
  };
  const close = (): void => {
    clearTimeout(timer);
    source?.close();
  };
  open();
  return {
    renew: () => {
      close();
      open();
    },
    close,
  };
}

/** Null if the data is not JSON. That is harmless: the lists are reloaded from time to time. */
export function readEvent(kind: LiveEvent['kind'], text: string): LiveEvent | null {
  try {
    return { kind, data: JSON.parse(text) as never };
  } catch {
    return null;
  }
}
