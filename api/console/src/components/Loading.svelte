<!-- Stands for a document that has not arrived, and says why if it failed. -->
<script lang="ts">
  import { words } from '../words';
  import { visible } from '../lib/text';
  import type { Resource } from '../state/resource.svelte';
  import Message from './Message.svelte';

  const { of }: { of: Pick<Resource<unknown>, 'value' | 'problem' | 'load'> } = $props();
</script>

{#if of.problem !== null}
  <p role="alert">
    <Message text={visible(of.problem.message)} />
    <button type="button" class="button small" onclick={() => of.load()}>{words.blocks.retry}</button>
  </p>
{:else if of.value === null}
  <p aria-busy="true"></p>
{/if}

<style>
  p {
    padding-block: 16px;
    color: var(--bad);
    overflow-wrap: anywhere;
  }
</style>
