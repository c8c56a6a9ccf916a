import { many } from '../counts';

export const roles = {
  results: (n: number) => many(n, 'role', 'roles'),
  add: 'Add a role',
  builtIn: 'built in',
  of: (customer: string) => `belongs to ${customer}`,
  every: 'Every privilege',
  needsFactor: 'Requires a second factor',
  ownerHint: 'A role of system can be given to the users of every customer.',
  inUse: 'Give its users another role first',
  note: 'A role applies to the customers of its user. Privileges for settings, hosts and the log work only in system, which is the provider. At a customer, those for protection reach only that customer’s telephone systems.',
};
