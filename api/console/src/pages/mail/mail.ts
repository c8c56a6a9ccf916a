/** The settings of mail as the forms have them. Pure. */

import type { MailServer, Notifications } from '../../lib/dto';
import { safeText } from '../../lib/text';

export type Encryption = MailServer['encryption'];

/** The default port of each encryption, in the order of the selection list. */
export const PORTS: Record<Encryption, string> = { tls: '465', starttls: '587', none: '25' };

export type SignIn = 'password' | 'microsoft' | 'google' | 'none';

/** The servers that take a provider's tokens. */
const PROVIDERS: Partial<Record<SignIn, string>> = {
  microsoft: 'smtp.office365.com',
  google: 'smtp.gmail.com',
};
const GOOGLE_TOKENS = 'https://oauth2.googleapis.com/token';

export const isOauth = (signIn: SignIn): boolean => signIn in PROVIDERS;

export function serverFields(server: MailServer | null) {
  const {
    encryption = 'tls',
    host = '',
    port = PORTS.tls,
    user = '',
    from = '',
    ehlo_name = '',
    oauth = null,
  } = server ?? {};
  const { tenant = '', client_id = '', token_url: url = '' } = oauth ?? {};
  const signIn: SignIn = oauth?.provider ?? (server !== null && user === '' ? 'none' : 'password');
  // The host derives the default URL from provider and tenant, so the field shows only a different
  // one.
  const token_url = tenant !== '' || url === GOOGLE_TOKENS ? '' : url;
  return {
    signIn,
    encryption,
    host,
    port: String(port),
    user,
    password: '',
    from,
    ehlo_name,
    tenant,
    client_id,
    token_url,
  };
}

export type ServerFields = ReturnType<typeof serverFields>;

/** The port after a change of the encryption. A port that the user chose stays. */
export function portFor(encryption: Encryption, port: string): string {
  return ['', ...Object.values(PORTS)].includes(port.trim()) ? PORTS[encryption] : port;
}

/**
 * The fields after a change of the sign-in. A provider brings its server, and no secret is carried
 * over.
 */
export function withSignIn(fields: ServerFields, signIn: SignIn): ServerFields {
  const host = PROVIDERS[signIn];
  return {
    ...fields,
    signIn,
    password: '',
    token_url: '',
    ...(host !== undefined && { host, port: PORTS.starttls, encryption: 'starttls' }),
  };
}

function oauthOf({ signIn, tenant, client_id, token_url }: ServerFields) {
  if (!isOauth(signIn)) return undefined;
  return {
    provider: signIn,
    ...(signIn === 'microsoft' && { tenant: tenant.trim(), client_id: client_id.trim() }),
    token_url: token_url.trim() || undefined,
  };
}

/** The body of `PUT /mail/server`. */
export function serverRequest(fields: ServerFields) {
  const { signIn, encryption, host, port, user, password, from, ehlo_name } = fields;
  const account = signIn === 'none' ? { user: '', password: null } : { user, password: password || null };
  return {
    encryption,
    host,
    port: Number(port),
    ...account,
    from,
    ehlo_name: ehlo_name.trim() || undefined,
    oauth: oauthOf(fields),
  };
}

/**
 * Whether the host would use the stored secret: it sends it to no other server, and never less
 * safely.
 */
export function keepsPassword(fields: ServerFields, stored: MailServer | null): boolean {
  const { encryption, host, port, user } = fields;
  if (!stored?.has_password || (encryption === 'none' && stored.encryption !== 'none')) return false;
  if (JSON.stringify(oauthOf(fields)) !== JSON.stringify(oauthOf(serverFields(stored)))) return false;
  return (
    host.trim().toLowerCase() === stored.host && Number(port) === stored.port && user.trim() === stored.user
  );
}

/** The first field that is missing or wrong. */
export function mistake(
  fields: ServerFields,
  stored: MailServer | null,
): 'host' | 'port' | 'user' | 'tenant' | 'client_id' | 'password' | 'from' | null {
  const { signIn, host, port, user, password, from, tenant, client_id, token_url } = fields;
  if (host.trim() === '') return 'host';
  if (!/^\d+$/.test(port.trim()) || Number(port) < 1 || Number(port) > 65_535) return 'port';
  if (signIn !== 'none' && user.trim() === '' && (password !== '' || isOauth(signIn))) return 'user';
  if (signIn === 'microsoft' && tenant.trim() === '' && token_url.trim() === '') return 'tenant';
  if (signIn === 'microsoft' && client_id.trim() === '') return 'client_id';
  if (signIn !== 'none' && user.trim() !== '' && password === '' && !keepsPassword(fields, stored))
    return 'password';
  return from.trim() === '' ? 'from' : null;
}

export function reportFields({
  enabled,
  recipients,
  each_attack,
  daily_summary,
  daily_at,
  time_zone,
  console_url,
}: Notifications) {
  return {
    enabled,
    recipients: recipients.join(', '),
    each_attack,
    daily_summary,
    daily_at,
    time_zone,
    console_url,
  };
}

export const readRecipients = (text: string) => text.split(/[\s,;]+/).filter((address) => address !== '');

/** Text of any length, with its line breaks; other invisible characters are escaped. */
export const inFull = (text: string) => text.replace(/\r\n/g, '\n').replace(/[^\n -~]/gu, safeText);
