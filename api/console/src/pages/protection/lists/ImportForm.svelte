<!-- Imports a file, after showing what that would do. -->
<script lang="ts">
  import { words } from '../../../words';
  import { Problem } from '../../../lib/problem';
  import { safeText } from '../../../lib/text';
  import { attempt } from '../../../state/attempt';
  import type { ListName } from '../../../state/lists';
  import { toasts } from '../../../state/toasts.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Effect from './Effect.svelte';
  import { compareFile, importFile, type Imported } from './file';

  const { list, onclose, onadded }: { list: ListName; onclose: () => void; onadded: () => void } = $props();

  const id = $props.id();
  const texts = words.lists.file;
  let file = $state.raw<File | null>(null);
  let found = $state.raw<Imported | null>(null);
  let problem = $state('');
  let busy = $state(false);
  let set = $state('');
  let doubtful = $state(false);
  /** Counts comparisons, so that a late answer is dropped. */
  let lastRequest = 0;

  const effective = $derived((found?.new ?? 0) + (found?.changed ?? 0));

  function choose(chosen: File | null): void {
    file = chosen;
    set = '';
    doubtful = false;
    void compare();
  }

  function takeDoubtful(isTaken: boolean): void {
    doubtful = isTaken;
    void compare();
  }

  async function compare(): Promise<void> {
    const requestNumber = ++lastRequest;
    found = null;
    problem = '';
    if (file === null) return;
    try {
      const answer = await compareFile(list, file, { set, doubtful });
      if (requestNumber !== lastRequest) return;
      if (answer.form === null) problem = safeText(answer.left_out[0]?.reason ?? '');
      else found = answer;
    } catch (cause) {
      if (!(cause instanceof Problem)) throw cause;
      if (requestNumber === lastRequest) problem = cause.message;
    }
  }

  async function submit(): Promise<void> {
    const chosen = file;
    if (chosen === null) return;
    busy = true;
    const done = await attempt(list, (confirm) => importFile(list, chosen, { set, doubtful }, confirm));
    busy = false;
    if (done === null) return;
    toasts.show(list, texts.done(done.new + done.changed));
    onadded();
    onclose();
  }
</script>

<DialogForm
  title={texts.title[list]}
  submit={busy ? texts.busy : texts.submit(effective)}
  refused={effective === 0 ? texts.submit(0) : null}
  {busy}
  {problem}
  onsubmit={submit}
  {onclose}
>
  <div>
    <label for="{id}-file">{texts.choose}</label>
    <input
      id="{id}-file"
      class="field"
      type="file"
      aria-describedby="{id}-hint"
      onchange={({ currentTarget }) => choose(currentTarget.files?.[0] ?? null)}
    />
    <p id="{id}-hint" class="dim small">{texts.hint}</p>
  </div>
  {#if file !== null}
    <div>
      <label for="{id}-set">{texts.set}</label>
      <input
        id="{id}-set"
        class="field"
        autocomplete="off"
        aria-describedby="{id}-set-hint"
        bind:value={set}
        onchange={compare}
      />
      <p id="{id}-set-hint" class="dim small">{texts.setHint}</p>
    </div>
  {/if}
  {#if found !== null}
    <Effect {found} note={texts.form(found.form ?? '')} />
    {#each found.remarks as remark (remark)}<p class="dim small">{safeText(remark)}</p>{/each}
  {:else if file !== null && problem === ''}
    <p class="dim" role="status">{texts.comparing}</p>
  {/if}
  {#if doubtful || (found?.doubtful ?? 0) > 0}
    <Checkbox label={texts.doubtful} bind:checked={() => doubtful, takeDoubtful} />
  {/if}
</DialogForm>
