/** The address of a job's page. Pure. */

export const jobPage = ({ name, kind }: { name: string; kind: string }): string =>
  `${kind === 'backup' ? '/backups' : '/replication'}?job=${encodeURIComponent(name)}`;
