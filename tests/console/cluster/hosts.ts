/** The hosts under test, and their consoles. */

import { execSync } from 'node:child_process';
import { request, type BrowserContextOptions, type Page } from '@playwright/test';
import type { Watch } from '../support/test.ts';

export interface Host {
  name: string;
  /** The address of its console. */
  console: string;
  /** A command that prints a new one-time password as its last line. */
  password: string;
  /** The id of its process. */
  process: number;
}

type Session = NonNullable<BrowserContextOptions['storageState']>;

const described = process.env['PALISADE_CLUSTER'];
if (described === undefined) throw new Error('PALISADE_CLUSTER must describe the hosts, as a JSON list');
export const HOSTS = JSON.parse(described) as Host[];

/** A one-time password opens only one session. */
const sessions = new Map<Host, Session>();

/** Opens a page of a host's console, signed in. */
export async function open(watch: Watch, host: Host, path: string): Promise<Page> {
  const session = sessions.get(host) ?? (await signIn(host));
  sessions.set(host, session);
  return watch.open(path, { baseURL: host.console, storageState: session });
}

/** Opens another session. */
export async function signIn(host: Host): Promise<Session> {
  const password = execSync(host.password, { encoding: 'utf8' }).trimEnd().split('\n').at(-1);
  const client = await request.newContext({ baseURL: host.console });
  const answer = await client.post('/api/v1/session', { data: { password } });
  if (!answer.ok()) throw new Error(`sign-in at ${host.name}: ${answer.status()} ${await answer.text()}`);
  const session = await client.storageState();
  await client.dispose();
  return session;
}
