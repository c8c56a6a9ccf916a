/** The form for a rule about inbound ports. Pure. */

import type { PortRule } from '../../compute/dto';

export interface Draft {
  ports: string;
  who: 'named' | 'everybody' | 'closed';
  networks: string;
  phones: boolean;
}

export const itemsOf = (text: string): string[] => text.split(/[\s,;]+/).filter((item) => item !== '');

/** The form for a rule that exists. */
export function draftOf({ ports, from }: PortRule): Draft {
  const networks = from.filter((source) => source !== 'phones' && source !== 'everybody');
  const open = from.includes('everybody') ? 'everybody' : 'named';
  return {
    ports,
    who: from.length === 0 ? 'closed' : open,
    networks: networks.join(', '),
    phones: from.includes('phones'),
  };
}

export function sourcesOf({ who, networks, phones }: Draft): string[] {
  if (who === 'named') return [...itemsOf(networks), ...(phones ? ['phones'] : [])];
  return who === 'everybody' ? ['everybody'] : [];
}

/**
 * A new rule adds its sources to those that the ports have. One that `replaces` a rule does not.
 */
export function changeOf(draft: Draft, replaces: boolean): object {
  const ports = itemsOf(draft.ports.replace(/\s*([-–/])\s*/g, '$1'));
  if (draft.who === 'closed') return { close: ports };
  return { forget: replaces ? ports : [], open: ports, from: sourcesOf(draft) };
}
