/** An audit record in the reader's language. Pure. */

import type { AuditRecord } from '../../lib/dto';
import { forPage } from '../../lib/host-sentence';

/** Targets whose names are ids, which tell a reader nothing. */
const NAMELESS = [
  'session',
  'task',
  'point',
  'token',
  'join-token',
  'authority',
  'geo-database',
  'chapter',
  'alert',
];
/** This many targets are named. The record's details list all. */
const SHOWN = 3;

/** The action with its targets, or the host's own sentence if `actions` lacks it. */
export function describeRecord(
  record: AuditRecord,
  actions: Partial<Record<string, string>>,
): { text: string; lang?: 'en' } {
  const action = Object.hasOwn(actions, record.action) ? actions[record.action] : undefined;
  if (action === undefined) return { text: forPage(record.sentence, Date.parse(record.at)), lang: 'en' };
  const names = record.targets.filter(({ type }) => !NAMELESS.includes(type)).map(({ name }) => name);
  const request = record.action.startsWith('request.') ? [record.method, record.path].join(' ').trim() : '';
  const about = request || names.slice(0, SHOWN).join(', ') + (names.length > SHOWN ? ', …' : '');
  return { text: about === '' ? action : `${action}: ${about}` };
}
