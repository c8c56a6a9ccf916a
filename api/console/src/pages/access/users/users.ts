/** Users as the pages show and change them. Pure. */

import { words } from '../../../words';
import type { User, UserRole } from '../../../lib/dto';

export type Draft = Pick<
  User,
  'email' | 'status' | 'role' | 'partitions' | 'first_name' | 'last_name' | 'phone' | 'fax'
>;

export const stateOf = (user: User) =>
  user.status === 'active' && !user.has_password ? 'invited' : user.status;
export const customersOf = (user: User) => user.partitions.join(', ') || words.access.allCustomers;

/** A user without a list of customers reaches all of them. */
export const isOfCustomer = (customers: readonly string[]): boolean =>
  customers.length > 0 && !customers.includes('system');

/**
 * Whether a new user can choose alerts. A customer's user gets those of its servers, and the
 * provider's user can only get all.
 */
export function mayGetAlerts(
  { privileges }: Pick<UserRole, 'privileges'>,
  customers: readonly string[],
): boolean {
  return (
    privileges.includes('vps.read') &&
    (isOfCustomer(customers) || (customers.length === 0 && privileges.includes('host.read')))
  );
}

/** The fields of the form. */
export function draftOf(user: Partial<Draft>): Draft {
  const {
    email = '',
    status = 'active',
    role = '',
    partitions: customers = [],
    first_name = '',
    last_name = '',
    phone = '',
    fax = '',
  } = user;
  return { email, status, role, partitions: customers, first_name, last_name, phone, fax };
}

/** Only these are sent: a new phone number must not undo a suspension that came meanwhile. */
export function changedFields(before: Draft, after: Draft): Partial<Draft> {
  return Object.fromEntries(
    Object.entries(after).filter(([field, value]) => String(value) !== String(before[field as keyof Draft])),
  );
}
