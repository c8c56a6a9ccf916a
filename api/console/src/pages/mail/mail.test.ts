import { expect, test } from 'vitest';
import type { MailServer } from '../../lib/dto';
import {
  inFull,
  mistake,
  portFor,
  readRecipients,
  serverFields,
  serverRequest,
  withSignIn,
  type ServerFields,
} from './mail';

const stored: MailServer = {
  host: 'mail.example.net',
  port: 465,
  encryption: 'tls',
  user: 'ana',
  has_password: true,
  from: 'pbx@example.net',
  ehlo_name: '',
  oauth: null,
};
const after = (change: Partial<ServerFields>) => mistake({ ...serverFields(stored), ...change }, stored);

test('the port follows the encryption, unless the user chose one', () => {
  expect([portFor('starttls', '465'), portFor('none', ''), portFor('tls', '2525')]).toEqual([
    '587',
    '25',
    '2525',
  ]);
});

test('the stored password serves only the same server and user, and no plain connection', () => {
  expect(
    [{ from: 'other@example.net' }, { encryption: 'starttls' as const }, { user: '' }].map(after),
  ).toEqual([null, null, null]);
  const changes = [
    { host: 'other.example.net' },
    { port: '587' },
    { user: 'ben' },
    { encryption: 'none' as const },
  ];
  for (const change of changes)
    expect([after(change), after({ ...change, password: 'again' })]).toEqual(['password', null]);
});

test('the first missing or wrong field is named', () => {
  expect(mistake(serverFields(null), null)).toBe('host');
  expect(['', '0', '65536', '1e3'].map((port) => after({ port }))).toEqual(['port', 'port', 'port', 'port']);
  expect([after({ user: '', password: 'secret' }), after({ from: ' ' })]).toEqual(['user', 'from']);
});

test('a provider brings its server, and needs its own secret', () => {
  const fields = withSignIn({ ...serverFields(stored), password: 'typed before' }, 'microsoft');
  expect(serverRequest(fields)).toMatchObject({
    host: 'smtp.office365.com',
    port: 587,
    encryption: 'starttls',
    password: null,
    oauth: { provider: 'microsoft' },
  });
  expect(
    [{}, { tenant: 'a' }, { tenant: 'a', client_id: 'b' }].map((more) =>
      mistake({ ...fields, ...more }, stored),
    ),
  ).toEqual(['tenant', 'client_id', 'password']);
  expect(serverRequest(withSignIn(fields, 'none'))).toMatchObject({
    user: '',
    password: null,
    oauth: undefined,
  });
});

test('a stored secret serves only the same tenant, application and token URL', () => {
  const server: MailServer = {
    ...stored,
    oauth: {
      provider: 'microsoft',
      tenant: 'a',
      client_id: 'b',
      token_url: 'https://login.microsoftonline.com/a/oauth2/v2.0/token',
    },
  };
  const changes: Partial<ServerFields>[] = [
    { ehlo_name: 'pbx.example.net' },
    { tenant: 'c' },
    { client_id: 'c' },
    { token_url: 'https://example.net/' },
    { signIn: 'password' },
  ];
  expect(changes.map((change) => mistake({ ...serverFields(server), ...change }, server))).toEqual([
    null,
    'password',
    'password',
    'password',
    'password',
  ]);
});

test('recipients are separated by commas, semicolons or spaces', () => {
  expect(readRecipients(' a@example.net, b@example.net;c@example.net ,')).toEqual([
    'a@example.net',
    'b@example.net',
    'c@example.net',
  ]);
});

test('a mail keeps its length and its lines, and hides nothing', () => {
  const long = 'x'.repeat(300);
  expect(inFull(`${long}\r\nMarić\u202e\r`)).toBe(`${long}\nMarić\\u202e\\u000d`);
});
