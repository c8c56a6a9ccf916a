/** The names of the pages, for the navigation and their headings. */
export const titles = {
  attacks: 'Angriffsprotokoll',
  deny: 'Sperrliste',
  allow: 'Erlaubnisliste',
  hosts: 'Hosts',
  health: 'Zustand',
  events: 'Ereignisse',
  firewall: 'Firewall-Einstellungen',
  endpoints: 'Telefonanlagen',
  feeds: 'Feeds',
  sessions: 'Sitzungen',
  users: 'Benutzer',
  roles: 'Rollen',
  partitions: 'Partitionen',
  tokens: 'API-Tokens',
  audit: 'Audit-Protokoll',
  profile: 'Ihr Konto',
};
