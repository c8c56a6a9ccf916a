/** The client of the public HTTP API: the console has no other way to the host. */

import type { Block, Blocked, Cluster, Credentials, Page, PostBlock, Session, Summary, Written } from './dto';
import { Problem, readProblem } from './problem';
import { words } from '../words';

const PREFIX = '/api/v1';

/** The address of a file that the browser downloads with its session. */
export const download = (path: string, params: Params) =>
  PREFIX + path + query({ at: hooks.at(path), ...params });

/** The topic `entry` is left out, since it would bring the whole log. */
export const EVENTS_URL = `${PREFIX}/events?topics=attack,block,release,denied,allowed,delisted,settings,hosts`;

export const socketUrl = (path: string) => location.origin.replace(/^http/, 'ws') + PREFIX + path;

/** Receives the host's time from each answer, with the times of the request and of the answer. */
type ClockListener = (serverNow: string, sentAt: number, receivedAt: number) => void;

interface Hooks {
  csrfToken: () => string;
  /** Returns the moment at which this path is read, or null for the present. */
  at: (path: string) => string | null;
  /** Whether the user has chosen a moment of the past. */
  isReadOnly: () => boolean;
  onServerTime: ClockListener;
  /** Gets the time that an answer gives for a moment of the past. */
  onPastTime: (at: string, time: string) => void;
  /** Gets the share of its log that the host has read, and null when the wait is over. */
  onProgress: (share: number | null) => void;
  onSignedOut: () => void;
  /** Asks the user whether to make a change although the host has named this harm. */
  acceptsHarm: (harm: string) => Promise<boolean>;
}

let hooks: Hooks = {
  csrfToken: () => '',
  at: () => null,
  isReadOnly: () => false,
  onServerTime: () => {},
  onPastTime: () => {},
  onProgress: () => {},
  onSignedOut: () => {},
  acceptsHarm: () => Promise.resolve(false),
};

/** Connects the client to the session and the clock. It is called once, at the start. */
export function connect(to: Partial<Hooks>): void {
  hooks = { ...hooks, ...to };
}

interface Send {
  body?: unknown;
  headers?: Record<string, string>;
  signal?: AbortSignal;
}

/**
 * The most retries of a request to a busy host. A host is also busy while it searches its log for a
 * past moment.
 */
const MAX_ASKED_AGAIN = 60;

export type Params = Record<string, string | number | null | undefined>;

/**
 * Reads `path`, which may have a query, as of the moment that the console shows. Waits while the
 * host reads its log.
 */
export async function get<Answer>(path: string, params: Params = {}, signal?: AbortSignal): Promise<Answer> {
  const more = query({ at: hooks.at(path), ...params });
  const url = path + (path.includes('?') ? more.replace('?', '&') : more);
  let isWaiting = false;
  try {
    for (let busy = 0; ;) {
      try {
        return await send<Answer>('GET', url, signal ? { signal } : {});
      } catch (problem) {
        if (!(problem instanceof Problem)) throw problem;
        let seconds = 1;
        if (problem.code === 'still_folding') {
          isWaiting = true;
          hooks.onProgress(Number(problem.members['folded']) / Number(problem.members['upto']) || 0);
        } else if (problem.code === 'busy' && ++busy < MAX_ASKED_AGAIN)
          seconds = problem.retryAfterSeconds ?? 1;
        else throw problem;
        await new Promise((resolve) => setTimeout(resolve, seconds * 1000));
        signal?.throwIfAborted();
      }
    }
  } finally {
    if (isWaiting) hooks.onProgress(null);
  }
}

/**
 * Sends a change: a `Blob` as it is, anything else as JSON. A request that is repeated with the
 * same key takes effect once.
 */
export function write<Answer>(
  method: 'POST' | 'PUT' | 'PATCH' | 'DELETE',
  path: string,
  body?: unknown,
  headers: Record<string, string> = {},
): Promise<Answer> {
  const key = method === 'POST' ? { 'idempotency-key': newIdempotencyKey() } : {};
  return send<Answer>(method, path, { body, headers: { ...key, ...headers } });
}

/** Sends a file, which the browser reads from disk as it goes. */
export const upload = <Answer>(
  method: 'POST' | 'PUT',
  path: string,
  params: Params,
  file: Blob,
  signal: AbortSignal,
) => send<Answer>(method, path + query(params), { body: file, signal });

/**
 * Reads an answer piece by piece, always from the present. Leaving the loop early ends the request.
 */
export async function* stream(
  path: string,
  params: Params,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  const reader = (
    await request('GET', path + query(params), { headers: { accept: '*/*' }, signal })
  ).body?.getReader();
  if (reader === undefined) return;
  try {
    for (;;) {
      const { done, value } = await reader.read().catch(unreachable(signal));
      if (done) return;
      yield value;
    }
  } finally {
    // Cancelling a broken stream fails with the error that has already been thrown.
    reader.cancel().catch(() => {});
  }
}

/** Turns the failure of a connection into a problem, unless the caller has aborted the request. */
const unreachable =
  (signal: AbortSignal | undefined) =>
  (cause: unknown): never => {
    if (signal?.aborted) throw cause;
    throw new Problem(0, 'unreachable', words.failure.unreachable);
  };

/** Returns the successful response; any other is thrown as a problem. */
async function request(
  method: string,
  path: string,
  { body, headers = {}, signal }: Send,
): Promise<Response> {
  // A change would act on the present, which the user does not see.
  // Signing in and out and the preview of settings change nothing on a page.
  if (method !== 'GET' && hooks.isReadOnly() && !/^\/(?:session$|settings\/firewall\/preview)/.test(path))
    throw new Problem(0, 'past', `${words.past.readOnly}.`);
  const response = await fetch(PREFIX + path, {
    method,
    credentials: 'same-origin',
    cache: 'no-store',
    headers: {
      accept: 'application/json',
      ...(method === 'GET' ? {} : { 'x-csrf-token': hooks.csrfToken() }),
      ...(body === undefined
        ? {}
        : { 'content-type': body instanceof Blob ? 'application/octet-stream' : 'application/json' }),
      ...headers,
    },
    ...(body === undefined ? {} : { body: body instanceof Blob ? body : JSON.stringify(body) }),
    ...(signal === undefined ? {} : { signal }),
  }).catch(unreachable(signal));
  if (!response.ok) {
    const problem = await readProblem(response);
    if (problem.code === 'unauthenticated') hooks.onSignedOut();
    throw problem;
  }
  return response;
}

/**
 * Like `request`, but repeats a change that the host has refused as harmful if the user accepts the
 * harm.
 */
async function confirming(method: string, path: string, options: Send): Promise<Response> {
  try {
    return await request(method, path, options);
  } catch (problem) {
    if (!(problem instanceof Problem) || problem.code !== 'would_harm') throw problem;
    if (!(await hooks.acceptsHarm(String(problem.members['harm']))))
      throw new Problem(0, 'declined', words.harm.declined);
  }
  return request(method, `${path}${path.includes('?') ? '&' : '?'}confirm=true`, options);
}

async function send<Answer>(method: string, path: string, options: Send = {}): Promise<Answer> {
  const sentAt = Date.now();
  const response = await confirming(method, path, options);
  if (response.status === 204) return undefined as Answer;
  // The connection can also break between the headers and the end of the body.
  const answer = (await response.json().catch(unreachable(options.signal))) as Answer;
  const now = (answer as { now?: unknown }).now;
  if (typeof now !== 'string') return answer;
  const at = new URLSearchParams(path.split('?')[1]).get('at');
  if (at === null) hooks.onServerTime(now, sentAt, Date.now());
  else hooks.onPastTime(at, now);
  return answer;
}

/** Builds a query string, and leaves out empty values. */
export function query(params: Params): string {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(params))
    if (value !== undefined && value !== null && value !== '') search.set(name, String(value));
  const text = search.toString();
  return text === '' ? '' : `?${text}`;
}

/** Sixteen random bytes as text. `crypto.randomUUID` would need a secure context. */
export function newIdempotencyKey(): string {
  return [...crypto.getRandomValues(new Uint8Array(16))]
    .map((byte) => byte.toString(16).padStart(2, '0'))
    .join('');
}

/**
 * Whether the host answers at all. It asks for a small file without the cookie: that uses no
 * session, and does not wait for a connection behind the page's other requests. A proxy answers for
 * a dead host with 5xx.
 */
export async function answers(signal: AbortSignal): Promise<boolean> {
  try {
    const response = await fetch('/theme.js', { credentials: 'omit', cache: 'no-store', signal });
    await response.text();
    return response.status < 500;
  } catch {
    return false;
  }
}

export const signIn = (credentials: Credentials) => send<Session>('POST', '/session', { body: credentials });
export const currentSession = () => send<Session>('GET', '/session');
export const signOut = () => send<void>('DELETE', '/session');

export const summary = (signal?: AbortSignal) => get<Summary>('/summary', {}, signal);
export const cluster = () => send<Cluster>('GET', '/cluster');

export interface BlocksQuery {
  q?: string;
  type?: string;
  page?: number;
  per?: number;
  as_of?: number | undefined;
}

export const blocks = (params: BlocksQuery, signal?: AbortSignal) =>
  get<Page<Block>>('/blocks', { ...params }, signal);

export const block = (draft: PostBlock, key: string) =>
  send<Blocked>('POST', '/blocks', { body: draft, headers: { 'idempotency-key': key } });

export const unblock = (address: string) => send<Written>('DELETE', `/blocks/${encodeURIComponent(address)}`);
