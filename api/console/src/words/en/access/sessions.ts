import { many } from '../counts';

export const sessions = {
  results: (n: number) => `${many(n, 'session is', 'sessions are')} open now. Each holds on every host`,
  user: 'User',
  own: 'this browser',
  address: 'From',
  host: 'Signed in at',
  since: 'Since',
  actions: 'Actions',
  end: 'End',
  endNamed: (address: string, host: string) => `End the session from ${address} on ${host}`,
  endOthers: 'End all others',
  noOthers: 'No other session is open',
  ended: (n: number) => `${many(n, 'session', 'sessions')} ended.`,
  history: 'Earlier and failed sign-ins',
};
