export const jobPage = ({ name, kind }: { name: string; kind: string }): string =>
  `${kind === 'backup' ? '/backups' : '/replication'}?job=${encodeURIComponent(name)}`;
