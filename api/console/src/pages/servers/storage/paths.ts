/** What the hosts have found on a guest's path to a network. Pure. */

import { words } from '../../../words';
import { safeText } from '../../../lib/text';
import type { Network } from '../../compute/dto';

type Probed = Pick<Network, 'name' | 'bridge' | 'paths'>;

interface Trouble {
  headline: string;
  advice: string;
  tone: 'bad' | 'warn';
}

const named = (hosts: readonly { name: string }[]) => safeText(hosts.map(({ name }) => name).join(', '));

export const hostsWith = ({ paths }: Probed, reached: boolean | null): string =>
  named(paths.filter((path) => path.reached === reached).map(({ host }) => host));

/** A host that phones do not reach is not heard either, so only the first problem is reported. */
export function troublesOf({ name, bridge, paths }: Probed): Trouble[] {
  const texts = words.storage;
  const lost = new Set(paths.filter(({ reached }) => reached === false).map(({ host }) => host.id));
  return paths.flatMap(({ host, cause, unheard }): Trouble[] => {
    if (lost.has(host.id)) {
      const advice = cause === null ? texts.noCarrier : texts.causes[cause](bridge);
      return [{ headline: texts.unreached(name, named([host])), advice, tone: 'bad' }];
    }
    const peers = named(unheard.filter(({ id }) => !lost.has(id)));
    return peers === ''
      ? []
      : [{ headline: texts.unheard(name, named([host]), peers), advice: texts.unheardHelp, tone: 'warn' }];
  });
}
