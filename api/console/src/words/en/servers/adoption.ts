import { many } from '../counts';

export const adoption = {
  about:
    'Opens a pool that another cluster has used, such as the disk of a lost host. You then choose which of its servers to adopt.',
  mustBeGone: 'The former cluster must not use this pool any more.',
  path: 'Path on the host',
  pathHint: 'The pool’s folder, its loop file or its ZFS dataset.',
  keepsName: (name: string) => `This pool must keep its name. Enter ${name}.`,
  pathMissing: 'Enter where the pool is, such as /mnt/old-disk.',
  nameHint: 'The pool’s name in this cluster. May be empty.',
  adopt: 'Adopt',
  opening: 'Opening the pool…',

  contentsOf: (pool: string, host: string) => `Servers in the pool ${pool} of ${host}`,
  empty: 'This pool holds no server.',
  networks: 'Networks',
  copies: 'Snapshots',
  newSnapshots: (n: number) => (n === 0 ? 'none to adopt' : `${many(n, 'snapshot', 'snapshots')} to adopt`),
  states: { known: 'In this cluster', new: 'Not adopted', copies: 'Only snapshots' },
  undescribed: 'settings unknown',
  missing: 'not in this cluster',
  addNetwork: (name: string) => `Add ${name}`,

  asks: 'An earlier version of Palisade wrote this data without its settings. Check the name, the memory and the network.',
  oldVolume: 'This server runs on another host now. Its old volume is kept as data left behind.',
  onlySnapshots: (n: number) =>
    `The cluster lists ${many(n, 'snapshot', 'snapshots')} of this server, which you can then restore.`,
  ownNetwork: (names: string) => `As before: ${names}`,
  noNetwork: 'None, to look at its files',
  start: 'Start it now',
  adopted: (name: string) => `${name} is adopted.`,
  snapshots: (n: number) => `It has ${many(n, 'snapshot', 'snapshots')}.`,
  backups: (n: number, dataset: string) =>
    `The dataset ${dataset} has ${many(n, 'backup', 'backups')} of it.`,
};
