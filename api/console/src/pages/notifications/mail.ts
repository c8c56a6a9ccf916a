/** The settings of mail as the forms have them. Pure. */

import type { MailServer, Notifications } from '../../lib/dto';
import { visible } from '../../lib/text';

export type Encryption = MailServer['encryption'];

/** The usual port of each encryption, in the order of the selection list. */
export const PORTS: Record<Encryption, string> = { tls: '465', starttls: '587', none: '25' };

export function serverFields(server: MailServer | null) {
  const { encryption = 'tls', host = '', port = PORTS.tls, user = '', from = '' } = server ?? {};
  return { encryption, host, port: String(port), user, password: '', from };
}

export type ServerFields = ReturnType<typeof serverFields>;

/** The port after a change of the encryption. A port that the user chose stays. */
export function portFor(encryption: Encryption, port: string): string {
  return ['', ...Object.values(PORTS)].includes(port.trim()) ? PORTS[encryption] : port;
}

/** Whether the host would use the stored password: it sends it to no other server, and never less safely. */
function keepsPassword({ encryption, host, port, user }: ServerFields, stored: MailServer | null): boolean {
  if (!stored?.has_password || (encryption === 'none' && stored.encryption !== 'none')) return false;
  return host.trim().toLowerCase() === stored.host && Number(port) === stored.port && user.trim() === stored.user;
}

/** The first field that is missing or wrong. */
export function mistake(fields: ServerFields, stored: MailServer | null): Exclude<keyof ServerFields, 'encryption'> | null {
  const { host, port, user, password, from } = fields;
  if (host.trim() === '') return 'host';
  if (!/^\d+$/.test(port.trim()) || Number(port) < 1 || Number(port) > 65_535) return 'port';
  if (user.trim() === '' && password !== '') return 'user';
  if (user.trim() !== '' && password === '' && !keepsPassword(fields, stored)) return 'password';
  return from.trim() === '' ? 'from' : null;
}

export function reportFields({ enabled, recipients, each_attack, daily_summary, daily_at, time_zone, console_url }: Notifications) {
  return { enabled, recipients: recipients.join(', '), each_attack, daily_summary, daily_at, time_zone, console_url };
}

export const readRecipients = (text: string) => text.split(/[\s,;]+/).filter((address) => address !== '');

/** Text of any length, with its line breaks; other invisible characters are escaped. */
export const inFull = (text: string) => text.replace(/\r\n/g, '\n').replace(/[^\n -~]/gu, visible);
