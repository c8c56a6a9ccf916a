/** Starts a restore test, a takeover or a failback for some servers of a site. */

import { words } from '../../words';
import * as api from '../../lib/api';
import { safeText } from '../../lib/text';
import type { Site, SiteTasks } from '../compute/dto';
import { announceTask, announceDone } from '../compute/writes';
import type { OpenForm } from './open-form';
import { hasRemarks } from './sites';

const KINDS = { drill: 'drill', takeover: 'takeover', failback: 'site_failback' } as const;

type Verb = keyof typeof KINDS;

/** The request names the servers that the user has seen, and no server that has arrived since. */
export function startTasks(
  verb: Verb,
  site: Site,
  servers: Site['servers'],
  more: object = {},
): Promise<SiteTasks> {
  return api.write<SiteTasks>('POST', `/sites/${site.name}/${verb}`, {
    vps: servers.map(({ id }) => id),
    ...more,
  });
}

/** Says what has started, and replaces the open form by the remarks of the answer if it has any. */
export function report(verb: Verb, title: string, answer: SiteTasks, openForm: OpenForm): void {
  const [first, second] = answer.tasks;
  if (first !== undefined && second === undefined)
    announceTask(safeText(first.vps?.name ?? ''), KINDS[verb], { task: first.id });
  else announceDone(title, `${title}: ${words.sites.begun(answer.tasks.length)}`);
  openForm(hasRemarks(answer) ? { form: 'outcome', title, answer } : null);
}
