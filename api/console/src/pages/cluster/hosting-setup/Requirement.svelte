<!--
  One thing that a step of the first run sets up: whether it is done, and the button that does it.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../../words';

  interface Props {
    name: string;
    isDone: boolean;
    /** Whether its button stays after it is done. */
    isChangeable?: boolean;
    action?: Snippet;
    children: Snippet;
  }

  const { name, isDone, isChangeable = false, action, children }: Props = $props();
</script>

<div class="need" role="group" aria-label={name}>
  <div class="text">
    <p>
      <strong>{name}</strong>
      <span class:done={isDone} role="status">{isDone ? words.setup.isDone : words.setup.isOpen}</span>
    </p>
    {@render children()}
  </div>
  {#if !isDone || isChangeable}{@render action?.()}{/if}
</div>

<style>
  .need {
    display: flex;
    flex-wrap: wrap;
    align-items: start;
    gap: 8px 16px;
    margin-block: 12px;
    padding-top: 12px;
    border-top: 1px solid var(--line);
  }

  .text {
    flex: 1 1 300px;
    min-width: 0;
    overflow-wrap: anywhere;
  }

  span {
    margin-inline-start: 8px;
    color: var(--warn-text);
  }

  .done {
    color: var(--good);
  }
</style>
