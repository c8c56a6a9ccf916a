/** The names of the pages, for the navigation and their headings. */
export const titles = {
  attacks: 'Attack log',
  deny: 'Denylist',
  allow: 'Allowlist',
  hosts: 'Hosts',
  health: 'Health',
  events: 'Events',
  firewall: 'Firewall settings',
  endpoints: 'Phone systems',
  feeds: 'Feeds',
  sessions: 'Sessions',
  users: 'Users',
  roles: 'Roles',
  partitions: 'Partitions',
  tokens: 'API tokens',
  audit: 'Audit log',
  profile: 'Your account',
};
