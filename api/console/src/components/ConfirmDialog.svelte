<!-- Shows the open question of `questions` as a dialog. -->
<script lang="ts">
  import { words } from '../words';
  import { questions } from '../state/questions.svelte';
  import Dialog from './Dialog.svelte';
  import ErrorMessage from './ErrorMessage.svelte';

  const question = $derived(questions.open);
  let typed = $state('');
  const ready = $derived(question?.typed === undefined || typed.trim() === question.typed);

  function go(event: SubmitEvent): void {
    event.preventDefault();
    if (!ready) return;
    typed = '';
    question?.answer(true);
  }
</script>

{#if question !== null}
  <Dialog title={question.title} onclose={() => question.answer(false)}>
    <form onsubmit={go}>
      <p><ErrorMessage text={question.text} /></p>
      {#if question.items?.length}<ul>
          {#each question.items as item, index (index)}<li>{item}</li>{/each}
        </ul>{/if}
      {#if question.typed !== undefined}
        <label>
          {words.ask.type(question.typed)}<input class="field mono" autocomplete="off" bind:value={typed} />
        </label>
      {/if}
      <div class="buttons">
        <button type="button" class="button" onclick={() => question.answer(false)}>{words.ask.no}</button>
        <button type="submit" class="button main" aria-disabled={!ready}>{question.yes}</button>
      </div>
    </form>
  </Dialog>
{/if}

<style>
  form {
    display: grid;
    gap: 16px;
  }

  p {
    overflow-wrap: anywhere;
  }

  label {
    display: grid;
    gap: 4px;
  }

  .buttons {
    display: flex;
    flex-wrap: wrap;
    justify-content: flex-end;
    gap: 8px;
  }
</style>
