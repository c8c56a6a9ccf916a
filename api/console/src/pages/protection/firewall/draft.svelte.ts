/** The settings as the cluster has them, and as the user wants them. */

import { untrack } from 'svelte';
import * as api from '../../../lib/api';
import { Problem } from '../../../lib/problem';
import { safeText } from '../../../lib/text';
import { hosts } from '../../../state/cluster.svelte';
import { questions } from '../../../state/questions.svelte';
import { Resource } from '../../../state/resource.svelte';
import { route } from '../../../state/route.svelte';
import { toasts } from '../../../state/toasts.svelte';
import { words } from '../../../words';
import { changesBetween, type Change } from './changes';
import { keep, readKept } from './keep';
import { lockedOut } from './lockout';
import { rebase, same, valuesOf, type Settings } from './settings';

const PATH = '/settings/firewall';
const KEY = 'palisade-firewall-draft';
/** Names the settings among the toasts. */
const ABOUT = 'firewall';

interface Stored {
  base: Settings;
  mine: Settings;
}

export class Draft {
  readonly #document = new Resource<Settings>(() => PATH, {
    changedBy: (event) => event.kind === 'settings',
  });

  /** The settings as the cluster has them. */
  base = $state.raw<Settings | null>(null);
  /** The settings with the user's unsaved changes. */
  mine = $state.raw<Settings | null>(null);
  /** What others have changed since the user began. */
  theirs = $state.raw<Change[]>([]);
  /** Why the last attempt to save failed. */
  refused = $state<string | null>(null);
  busy = $state(false);
  /** Counts how often the user has discarded the changes, so that half-typed text is reset too. */
  discards = $state(0);

  changes = $derived(this.base === null || this.mine === null ? [] : changesBetween(this.base, this.mine));

  get problem(): Problem | null {
    return this.#document.problem;
  }

  /** Keeps the settings up to date until the returned function is called. */
  follow(): () => void {
    return this.#document.follow();
  }

  /** Merges the loaded settings into the draft. Call it in an `$effect`. */
  receive(): void {
    const settings = this.#document.value;
    if (settings !== null && !this.busy) untrack(() => this.#take(settings));
  }

  load(): Promise<void> {
    return this.#document.load();
  }

  change(part: Partial<Settings>): void {
    if (this.mine === null) return;
    this.mine = { ...this.mine, ...part };
    this.refused = null;
    this.#keep();
  }

  discard(): void {
    this.mine = this.base;
    this.theirs = [];
    this.refused = null;
    this.discards += 1;
    this.#keep();
  }

  async save(): Promise<void> {
    const { base, mine } = this;
    if (base === null || mine === null || this.busy || hosts.writesRefused !== null) return;
    this.busy = true;
    this.refused = null;
    try {
      const saved = await this.#put(base.version, mine);
      if (saved === null) return;
      const { version } = saved;
      this.base = { ...mine, version };
      // Changes that the user has made during the request are kept.
      this.mine = rebase(mine, this.mine ?? mine, this.base);
      this.theirs = [];
      this.#keep();
      toasts.show(ABOUT, saved.onTrial ? words.firewall.trial.begun : words.firewall.saved, {
        label: words.firewall.undo,
        run: () => void this.#undo(version, base),
      });
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
      // Another user has saved first. Those changes are shown once they are loaded.
      this.refused = problem.status === 412 ? null : safeText(problem.message);
    } finally {
      await this.load();
      this.busy = false;
    }
  }

  /** Keeps countries that are on trial. */
  async confirm(): Promise<void> {
    try {
      await api.write('POST', `${PATH}/confirm`);
      toasts.show(ABOUT, words.firewall.trial.kept);
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
      toasts.complain(ABOUT, safeText(problem.message));
    }
    await this.load();
  }

  /** Returns the new version, or null if the user has declined to risk a lockout. */
  async #put(version: number, settings: Settings): Promise<{ version: number; onTrial: boolean } | null> {
    const send = (confirm: string | null) =>
      api.write<{ version: number }>('PUT', PATH + api.query({ confirm }), valuesOf(settings), {
        'if-match': `"${version}"`,
      });
    try {
      return { version: (await send(null)).version, onTrial: false };
    } catch (problem) {
      if (!(problem instanceof Problem) || problem.code !== 'would_lock_out') throw problem;
      const { title, text, yes } = words.firewall.trial;
      const affected = await lockedOut(problem, settings.geo);
      if (!(await questions.ask({ title, text: text(affected), yes }))) return null;
    }
    return { version: (await send('true')).version, onTrial: true };
  }

  async #undo(version: number, before: Settings): Promise<void> {
    try {
      if ((await this.#put(version, before)) !== null) toasts.show(ABOUT, words.firewall.undone);
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
      toasts.complain(ABOUT, problem.status === 412 ? words.firewall.undoTooLate : safeText(problem.message));
    }
    await this.load();
  }

  #take(settings: Settings): void {
    // An answer from before the last change is ignored.
    if (this.base !== null && settings.version < this.base.version) return;
    const stored = this.base === null && route.at === null ? readKept<Stored>(KEY) : null;
    const base = this.base ?? stored?.base ?? settings;
    const mine = this.mine ?? stored?.mine ?? settings;
    const edited = !same(valuesOf(base), valuesOf(mine));
    if (edited && base.version !== settings.version) this.theirs = changesBetween(base, settings);
    this.base = settings;
    this.mine = edited ? rebase(base, mine, settings) : settings;
    this.#keep();
  }

  #keep(): void {
    if (this.base === null || this.mine === null || route.at !== null) return;
    const edited = !same(valuesOf(this.base), valuesOf(this.mine));
    if (!edited) this.theirs = [];
    keep(KEY, edited ? ({ base: this.base, mine: this.mine } satisfies Stored) : null);
  }
}
