/**
 * A server's `check`, which the API writes as `auto`, `off`, `sip:PORT` or `command:LINE`. Pure.
 */

import { words } from '../../../words';

export function readCheck(check: string): { kind: string; value: string } {
  const [kind = '', ...rest] = check.split(':');
  return { kind, value: rest.join(':') };
}

export function shownCheck(check: string): string {
  const texts = words.service;
  const { kind, value } = readCheck(check);
  if (kind === 'sip') return texts.sipOn(value);
  if (kind === 'command') return `${texts.command}: ${value}`;
  return kind === 'auto' || kind === 'off' ? texts.checks[kind] : check;
}
