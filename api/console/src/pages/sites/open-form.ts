/** The forms of a site's page. */

import type { Site, SitePoint, SiteTasks } from '../compute/dto';

export type FormRequest =
  | { form: 'pair' | 'terms' | 'remove' }
  | { form: 'map'; mapping?: Site['networks'][number] }
  | { form: 'takeover'; servers: Site['servers']; point?: SitePoint }
  | { form: 'failback'; servers: Site['servers'] }
  | { form: 'outcome'; title: string; answer: SiteTasks };

export type OpenForm = (request: FormRequest | null) => void;
