import type { Words } from '../../en';
import { many } from '../counts';

export const roles: Words['roles'] = {
  results: (n) => many(n, 'Rolle', 'Rollen'),
  add: 'Rolle anlegen',
  builtIn: 'eingebaut',
  of: (customer) => `gehört zu ${customer}`,
  every: 'Alle Rechte',
  needsFactor: 'Verlangt einen zweiten Faktor',
  ownerHint: 'Eine Rolle von system lässt sich bei jedem Kunden vergeben.',
  inUse: 'Geben Sie ihren Benutzern zuerst eine andere Rolle',
  note: 'Eine Rolle gilt bei den Kunden ihres Benutzers. Rechte für Einstellungen, Hosts und Log wirken nur in system, also beim Anbieter. Bei einem Kunden gelten die für den Schutz nur für dessen Telefonanlagen.',
};
