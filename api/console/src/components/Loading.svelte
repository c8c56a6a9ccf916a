<!-- A placeholder for a document that has not arrived. It says why if the request failed. -->
<script lang="ts">
  import { words } from '../words';
  import { safeText } from '../lib/text';
  import type { Resource } from '../state/resource.svelte';
  import ErrorMessage from './ErrorMessage.svelte';

  const { resource }: { resource: Pick<Resource<unknown>, 'value' | 'problem' | 'load'> } = $props();
</script>

{#if resource.problem !== null}
  <p role="alert">
    <ErrorMessage text={safeText(resource.problem.message)} />
    <button type="button" class="button small" onclick={() => resource.load()}>{words.blocks.retry}</button>
  </p>
{:else if resource.value === null}
  <p aria-busy="true"></p>
{/if}

<style>
  p {
    padding-block: 16px;
    color: var(--bad);
    overflow-wrap: anywhere;
  }
</style>
