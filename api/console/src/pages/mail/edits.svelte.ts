/** The fields of a form, and how they differ from what the host has stored. */

import { Sending } from '../../state/sending.svelte';

export class Edits<Fields extends Record<string, string | boolean>> extends Sending {
  fields: Fields;
  /** The last request was a change that took effect. */
  saved = $state(false);
  #before: Fields;

  /** `stored` gives the fields as the host has them; `reload` fetches them again. */
  constructor(
    readonly stored: () => Fields,
    readonly reload: () => Promise<void>,
  ) {
    super();
    this.#before = $state.raw(stored());
    this.fields = $state(stored());
  }

  get changed(): Partial<Fields> {
    return Object.fromEntries(
      Object.entries(this.fields).filter(([name, value]) => value !== this.#before[name]),
    ) as Partial<Fields>;
  }

  get isChanged(): boolean {
    return Object.keys(this.changed).length > 0;
  }

  /** The problem, if it is about one of these fields, without the field's name in the API. */
  about(...names: (keyof Fields & string)[]): string | null {
    return names.some((name) => this.isWrong(name)) ? (this.problem?.reason ?? '') : null;
  }

  /** Writes the change, then shows what the host has stored. */
  async save(write: () => Promise<unknown>): Promise<void> {
    this.saved = false;
    await this.run(async () => {
      await write();
      await this.reload();
      this.reset();
      this.saved = true;
    });
  }

  reset(): void {
    this.#before = this.stored();
    this.fields = this.stored();
    this.problem = null;
  }
}
