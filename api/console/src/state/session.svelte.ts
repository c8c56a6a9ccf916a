import * as api from '../lib/api';
import type { Credentials, Me, Privilege, Session } from '../lib/dto';
import { Problem } from '../lib/problem';

type State =
  | { kind: 'unknown'; problem: string | null }
  | { kind: 'out'; ended: boolean }
  | { kind: 'in'; session: Session };

const RETRY_MS = 2000;
/** Another user may change the role or end the session, and not every role has a live stream. */
const REFRESH_MS = 10_000;

class Sessions {
  state = $state.raw<State>({ kind: 'unknown', problem: null });

  get me(): Me | null {
    return this.state.kind === 'in' ? this.state.session.me : null;
  }

  get csrfToken(): string {
    return this.state.kind === 'in' ? (this.state.session.csrf_token ?? '') : '';
  }

  /** Fetches the session; retries until the host answers. */
  async load(): Promise<void> {
    try {
      this.state = { kind: 'in', session: await api.currentSession() };
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
      if (problem.status === 401) this.ended();
      else {
        if (this.state.kind === 'unknown') this.state = { kind: 'unknown', problem: problem.message };
        setTimeout(
          () => void this.load(),
          problem.retryAfterSeconds === null ? RETRY_MS : problem.retryAfterSeconds * 1000,
        );
      }
    }
  }

  /** Keeps the user's rights up to date until the returned function is called. */
  follow(): () => void {
    const timer = setInterval(() => void this.refresh(), REFRESH_MS);
    return () => clearInterval(timer);
  }

  /** Fetches an open session again. Without an answer it stays as it is. */
  async refresh(): Promise<void> {
    const before = this.state;
    try {
      const next: State = { kind: 'in', session: await api.currentSession() };
      if (this.state === before && JSON.stringify(next) !== JSON.stringify(before)) this.state = next;
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
    }
  }

  async signIn(credentials: Credentials): Promise<void> {
    this.state = { kind: 'in', session: await api.signIn(credentials) };
  }

  async signOut(): Promise<void> {
    await api.signOut();
    this.state = { kind: 'out', ended: false };
  }

  /** Call it when the host has ended the session. */
  ended(): void {
    if (this.state.kind !== 'out') this.state = { kind: 'out', ended: this.state.kind === 'in' };
  }
}

export const sessions = new Sessions();

/**
 * Whether the user has a privilege. It only decides what is offered: the host checks each request.
 */
export function may(privilege: Privilege): boolean {
  const { me } = sessions;
  return me !== null && !me.must_set_up_second_factor && me.privileges.includes(privilege);
}

/**
 * Whether the user has a privilege of the protection for the systems of the user's own customers.
 */
export function mayInOwn(privilege: Privilege): boolean {
  const { me } = sessions;
  return me !== null && !me.must_set_up_second_factor && me.partition_privileges.includes(privilege);
}

/** The customers that the user reaches. */
export const ownCustomers = (): string[] => sessions.me?.partitions.filter((name) => name !== 'system') ?? [];

/** Whether the user reaches `system`, which owns the provider's own servers. */
export function isProvider(): boolean {
  return sessions.me?.partitions.includes('system') ?? false;
}

/** Whether the user reaches every customer, also future ones. */
export function reachesAll(): boolean {
  return sessions.me?.all_partitions ?? false;
}
