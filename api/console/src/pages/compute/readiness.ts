/** What a host can run and what it lacks, in the console's words. Pure. */

import { words } from '../../words';
import type { HostStorage, Lack, Templates, Vps } from './dto';
import { withoutShellAdvice, type Reason } from './reason';

/** A pool is added in a form, so this lack needs no command. */
export const lacksOnlyPool = ({ what }: Lack): boolean => what.startsWith('it has no pool of ');

/** A lack has no code, so its sentence is read. */
export function lackOf({ what }: Lack): Reason {
  const say = words.readiness.lacks;
  const plain: Record<string, string | undefined> = {
    'its engine service, which needs root, does not run': say.noService,
    'its engine service does not answer': say.serviceSilent,
    'the tools of btrfs are not installed': say.notInstalled('btrfs-progs'),
    'ZFS does not run': say.zfsOff,
    'the running kernel has no module for ZFS': say.noZfsModule,
  };
  const [, kind] = /^it has no pool of (\S+)$/.exec(what) ?? [];
  const [, program] = /^(\S+) is not installed$/.exec(what) ?? [];
  const [, pool, cause = ''] = /^pool (\S+) does not open: (.*)/s.exec(what) ?? [];
  const text =
    plain[what] ??
    (kind && say.noPool(kind)) ??
    (program && say.notInstalled(program)) ??
    (pool && say.poolClosed(pool));
  return { text: text ?? '', detail: withoutShellAdvice(text === undefined ? what : cause) };
}

/** Empty if virtual machines run at full speed, or if the host has not reported. */
export function virtualizationWarning({
  host,
  virtualization,
}: Pick<HostStorage, 'host' | 'virtualization'>): string {
  const say = words.readiness;
  if (virtualization === null || virtualization === 'active') return '';
  return `${say.noMachines(host.name)} ${say.virtualization[virtualization.replace(/\(.*/s, '')] ?? ''}`.trim();
}

export const aboutTemplate = (template: Templates['items'][number] | undefined): string =>
  (template && (words.readiness.templates[template.name] ?? template.about)) ?? '';

/** The pools of a host that can hold a server of this engine now. */
export const poolsFor = ({ pools }: Pick<HostStorage, 'pools'>, engine: Vps['engine']) =>
  pools.filter(({ kind, missing }) => missing === null && (kind === 'qcow2') === (engine === 'qemu'));

/** Whether a host answers, and has the engine and a pool for it. */
export function canRun(
  row: Pick<HostStorage, 'active' | 'engines' | 'pools'>,
  engine: Vps['engine'],
): boolean {
  return (
    row.active &&
    row.engines.some(({ name, missing }) => name === engine && missing === null) &&
    poolsFor(row, engine).length > 0
  );
}

/** Whether a server can move to a host: its data can only be received by a pool of the same kind. */
export function canReceive(
  target: HostStorage,
  vps: Pick<Vps, 'engine' | 'pool' | 'allow_emulation'>,
  source: HostStorage | undefined,
): boolean {
  const kind = source?.pools.find(({ name }) => name === vps.pool)?.kind;
  const hasHardware = vps.engine === 'lxc' || vps.allow_emulation || target.virtualization === 'active';
  return (
    hasHardware &&
    canRun(target, vps.engine) &&
    poolsFor(target, vps.engine).some((pool) => pool.kind === (kind ?? pool.kind))
  );
}
