import { hosts } from '../../../state/cluster.svelte';

/** The name of a host for a sentence; its id once it has left the cluster. */
export const hostName = (id: string): string =>
  hosts.cluster?.hosts.find((host) => host.id === id)?.name ?? id;
