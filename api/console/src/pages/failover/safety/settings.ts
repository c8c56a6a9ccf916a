/** The cluster's defaults and a server's own settings, as texts and as requests. Pure. */

import { words } from '../../../words';
import { shortTime } from '../../../lib/format';
import { safeText } from '../../../lib/text';
import type { Dataset, Defaults, DefaultsChange, Server } from '../../compute/dto';
import { readSpan } from '../../compute/spans';

/** The times between two copies that the API takes. */
export const REPLICATION_CYCLES = ['1m', '5m', '15m', '30m', '1h', '2h', '4h', '6h', '8h', '12h', '24h'];

/** The defaults of a new cluster. */
export const SAFE = {
  copy_every: '5m',
  failover: 'automatic',
  prove_every: '30d',
} as const satisfies DefaultsChange;

/** The settings of a form, in the words of the API. */
export interface Choice {
  copy_every: string;
  failover: string;
  backup: string;
  /** Only the defaults have this setting, not a single server. */
  prove_every?: string;
}

export const AS_DEFAULTS: Choice = { copy_every: 'default', failover: 'default', backup: 'default' };

export const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export const every = (cycle: string): string =>
  cycle.endsWith('d')
    ? words.safety.everyDays(parseInt(cycle))
    : words.safety.every((readSpan(cycle) ?? 0) / 60);

/** What the defaults give a server, as part of a sentence. */
export function summary({ copy_every: cycle, failover, backup }: Defaults): string {
  const texts = words.safety.summary;
  const copies =
    cycle === 'off'
      ? [texts.noReplicas]
      : [texts.copies(every(cycle)), failover === 'automatic' ? texts.automatic : texts.manual];
  return [...copies, backup === null ? texts.noBackup : texts.backup(safeText(backup))].join(', ');
}

export const choiceOf = ({ copy_every, failover, backup, prove_every }: Defaults): Choice => ({
  copy_every,
  failover,
  backup: backup ?? 'off',
  prove_every,
});

/** Only these are sent, so that another user's change of the rest stays. */
export function differences<Values extends object>(before: Values, after: Values): Partial<Values> {
  return Object.fromEntries(
    Object.entries(after).filter(([name, value]) => String(value) !== String(before[name as keyof Values])),
  ) as Partial<Values>;
}

/** The datasets that can take backups. Repositories come first, since they outlive the cluster. */
export function usableDatasets(all: readonly Pick<Dataset, 'name' | 'repository'>[]): string[] {
  return [
    ...all.filter(({ repository }) => repository?.open),
    ...all.filter(({ repository }) => !repository),
  ].map(({ name }) => name);
}

/** The names of a field, in the order in which the API lists them. */
export const namesIn = (text: string): string[] =>
  [...new Set(text.split(/[\s,;]+/).filter((name) => name !== ''))].toSorted();

/** What a server really gets, by its own settings, its jobs or the defaults. */
export function factsOf(safety: Server['safety'], now: number): [string, string][] {
  const texts = words.safety;
  const { copied_every_minutes: minutes, taken_over: mode, backed_up_in: datasets } = safety;
  const marked = (setting: 'copy_every' | 'failover' | 'backup', value: string) =>
    safety[setting] === 'default' ? value : texts.own(value);
  return [
    [texts.copies, marked('copy_every', minutes === null ? texts.none : capital(texts.every(minutes)))],
    [texts.failover, mode === null ? '' : marked('failover', texts.failovers[mode])],
    [
      texts.backups,
      marked('backup', datasets.length === 0 ? texts.none : texts.inDataset(datasets.join(', '))),
    ],
    [
      texts.provenAt,
      safety.backup_proven_at
        ? shortTime(safety.backup_proven_at, now)
        : datasets.length > 0
          ? texts.notYet
          : '',
    ],
    [texts.apart, safety.apart_from.join(', ')],
    [texts.together, safety.together_with.join(', ')],
  ];
}
