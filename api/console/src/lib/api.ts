/** The client of the public HTTP API: the console has no other way to the host. */

import type { Block, Blocked, Cluster, Credentials, Page, PostBlock, Session, Summary, Written } from './dto';
import { Problem, readProblem } from './problem';
import { words } from '../words';

const PREFIX = '/api/v1';

/** The address of a file that the browser downloads with its session. */
export const download = (path: string, params: Params) => PREFIX + path + query({ at: hooks.at(), ...params });

export const EVENTS_URL = `${PREFIX}/events`;

export const socketUrl = (path: string) => location.origin.replace(/^http/, 'ws') + PREFIX + path;

/** Gets every server time, with the times of the request and of its answer. */
type ClockListener = (serverNow: string, sentAt: number, receivedAt: number) => void;

interface Hooks {
  csrfToken: () => string;
  /** The moment that the console shows; null: the present. */
  at: () => string | null;
  onServerTime: ClockListener;
  onSignedOut: () => void;
}

let hooks: Hooks = { csrfToken: () => '', at: () => null, onServerTime: () => {}, onSignedOut: () => {} };

/** Connects the client with session and clock, once at start. */
export function connect(to: Hooks): void {
  hooks = to;
}

interface Send {
  body?: unknown;
  headers?: Record<string, string>;
  signal?: AbortSignal;
}

/** What only the present has. */
const WITHOUT_PAST = /^\/(?:sessions?|cluster|projections|tasks|selftest|setup|me|users|tokens|roles|partitions|access|audit|mail|notifications|outbox|vps|storage|templates|images|networks|schedules|datasets|backups|sites|alerts|phones|usage)\b/;
/** A host that is still reading its log up to the wanted moment is asked again so many times. */
const MAX_ASKED_AGAIN = 60;
/** What it answers meanwhile: `busy` until it has found the moment in its log. */
const NOT_YET = ['busy', 'still_folding'];

export type Params = Record<string, string | number | null | undefined>;

/** Reads `path` as of the moment that the console shows. */
export async function get<Answer>(path: string, params: Params = {}, signal?: AbortSignal): Promise<Answer> {
  const at = WITHOUT_PAST.test(path) ? null : hooks.at();
  const url = path + query({ at, ...params });
  for (let asked = 1; ; asked += 1) {
    try {
      return await send<Answer>('GET', url, signal ? { signal } : {});
    } catch (problem) {
      if (!(problem instanceof Problem) || !NOT_YET.includes(problem.code) || asked === MAX_ASKED_AGAIN) throw problem;
      await new Promise((resolve) => setTimeout(resolve, (problem.retryAfterSeconds ?? 1) * 1000));
      signal?.throwIfAborted();
    }
  }
}

/** Changes something; a `Blob` goes as it is, anything else as JSON. The same key makes a repeated request take effect once. */
export function write<Answer>(method: 'POST' | 'PUT' | 'PATCH' | 'DELETE', path: string, body?: unknown, headers: Record<string, string> = {}): Promise<Answer> {
  const key = method === 'POST' ? { 'idempotency-key': newIdempotencyKey() } : {};
  return send<Answer>(method, path, { body, headers: { ...key, ...headers } });
}

/** Sends a file, which the browser reads from disk as it goes. */
export const upload = <Answer>(method: 'POST' | 'PUT', path: string, params: Params, file: Blob, signal: AbortSignal) => send<Answer>(method, path + query(params), { body: file, signal });

/** Reads an answer of the present piece by piece. Leaving the loop early ends the request. */
export async function* stream(path: string, params: Params, signal: AbortSignal): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  const reader = (await request('GET', path + query(params), { headers: { accept: '*/*' }, signal })).body?.getReader();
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
const unreachable = (signal: AbortSignal | undefined) => (cause: unknown): never => {
  if (signal?.aborted) throw cause;
  throw new Problem(0, 'unreachable', words.failure.unreachable);
};

/** Returns the successful response; any other is thrown as a problem. */
async function request(method: string, path: string, { body, headers = {}, signal }: Send): Promise<Response> {
  const response = await fetch(PREFIX + path, {
    method,
    credentials: 'same-origin',
    cache: 'no-store',
    headers: {
      accept: 'application/json',
      ...(method === 'GET' ? {} : { 'x-csrf-token': hooks.csrfToken() }),
      ...(body === undefined ? {} : { 'content-type': body instanceof Blob ? 'application/octet-stream' : 'application/json' }),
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

async function send<Answer>(method: string, path: string, options: Send = {}): Promise<Answer> {
  const sentAt = Date.now();
  const response = await request(method, path, options);
  if (response.status === 204) return undefined as Answer;
  // The connection can also break between the headers and the end of the body.
  const answer = (await response.json().catch(unreachable(options.signal))) as Answer;
  const now = (answer as { now?: unknown }).now;
  if (typeof now === 'string') hooks.onServerTime(now, sentAt, Date.now());
  return answer;
}

/** A query string; what is empty is left out. */
export function query(params: Params): string {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) if (value !== undefined && value !== null && value !== '') search.set(name, String(value));
  const text = search.toString();
  return text === '' ? '' : `?${text}`;
}

/** Sixteen random bytes as text. `crypto.randomUUID` would need a secure context. */
export function newIdempotencyKey(): string {
  return [...crypto.getRandomValues(new Uint8Array(16))].map((byte) => byte.toString(16).padStart(2, '0')).join('');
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

export const block = (wish: PostBlock, key: string) =>
  send<Blocked>('POST', '/blocks', { body: wish, headers: { 'idempotency-key': key } });

export const unblock = (address: string) => send<Written>('DELETE', `/blocks/${encodeURIComponent(address)}`);
