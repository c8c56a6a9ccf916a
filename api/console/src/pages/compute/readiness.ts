/** What a host can run and what it lacks, in the console's words. Pure. */

import { words } from '../../words';
import type { HostStorage, Lack, Templates, Server } from './dto';
import { translateReason, type Reason } from './reason';

/** A pool is added in a form, so the user needs no command for it. */
export const lacksOnlyPool = ({ cause }: Lack): boolean => cause?.code === 'no_pool';

export function lackOf({ what, cause }: Lack): Reason {
  const labels = words.readiness.lacks;
  const name = cause?.name ?? '';
  const texts = {
    pool_closed: labels.poolClosed(name),
    no_service: labels.noService,
    service_silent: labels.serviceSilent,
    no_pool: labels.noPool(name),
    not_installed: labels.notInstalled(name),
    no_btrfs_tools: labels.notInstalled('btrfs-progs'),
    zfs_off: labels.zfsOff,
    no_zfs_module: labels.noZfsModule,
  };
  return translateReason(cause && texts[cause.code], cause?.error, what);
}

/** Empty if virtual machines run at full speed, or if the host has not reported. */
export function virtualizationWarning({
  host,
  virtualization_code: code,
}: Pick<HostStorage, 'host' | 'virtualization_code'>): string {
  const texts = words.readiness;
  if (code === null || code === 'active') return '';
  return `${texts.noMachines(host.name)} ${texts.virtualization[code] ?? ''}`.trim();
}

export const aboutTemplate = (template: Templates['items'][number] | undefined): string =>
  (template && (words.readiness.templates[template.name] ?? template.about)) ?? '';

/** The pools of a host that can hold a server of this engine now. */
export const poolsFor = ({ pools }: Pick<HostStorage, 'pools'>, engine: Server['engine']) =>
  pools.filter(
    ({ kind, missing }) => missing === null && (kind === 'rbd' || (kind === 'qcow2') === (engine === 'qemu')),
  );

/** Whether a host answers, and has the engine and a pool for it. */
export function canRun(
  row: Pick<HostStorage, 'active' | 'engines' | 'pools'>,
  engine: Server['engine'],
): boolean {
  return (
    row.active &&
    row.engines.some(({ name, missing }) => name === engine && missing === null) &&
    poolsFor(row, engine).length > 0
  );
}

/**
 * Whether a server can move to a host: its data can only be received by a pool of the same kind.
 */
export function canReceive(
  target: HostStorage,
  server: Pick<Server, 'engine' | 'pool' | 'allow_emulation'>,
  source: HostStorage | undefined,
): boolean {
  const kind = source?.pools.find(({ name }) => name === server.pool)?.kind;
  const hasHardware = server.engine === 'lxc' || server.allow_emulation || target.virtualization === 'active';
  return (
    hasHardware &&
    canRun(target, server.engine) &&
    poolsFor(target, server.engine).some((pool) => pool.kind === (kind ?? pool.kind))
  );
}

/** Whether another host has a server's pool, or a recovery point of it. */
export const canBeTakenOver = ({
  recovery,
  shared_with,
}: Pick<Server, 'recovery' | 'shared_with'>): boolean =>
  Boolean(shared_with ? shared_with.length : recovery?.host);

/**
 * The other pools of a host that take a server's snapshots. A shared pool takes all but those of
 * ZFS.
 */
export function poolsToMoveTo(
  target: HostStorage,
  server: Server,
  source: HostStorage | undefined,
): string[] {
  const isZfs = source?.pools.some(({ name, kind }) => name === server.pool && kind === 'zfs');
  return poolsFor(target, server.engine)
    .filter(({ name, kind }) => (kind === 'zfs') === isZfs && (target !== source || name !== server.pool))
    .map(({ name }) => name);
}
