/** The forms of a site's page. */

import type { Site, SitePoint, SiteTasks } from '../compute/dto';

export type Asked =
  | { form: 'pair' | 'terms' | 'remove' }
  | { form: 'map'; mapping?: Site['networks'][number] }
  | { form: 'takeover'; servers: Site['servers']; point?: SitePoint }
  | { form: 'failback'; servers: Site['servers'] }
  | { form: 'outcome'; title: string; answer: SiteTasks };

export type Ask = (asked: Asked | null) => void;
