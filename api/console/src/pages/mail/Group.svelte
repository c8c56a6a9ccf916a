<!-- A setting with several controls, one below the other. `beside` puts some of them in a line. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Setting from '../protection/firewall/Setting.svelte';
  import { inFull } from './mail';

  const {
    name,
    about,
    error = null,
    children,
  }: { name: string; about: string; error?: string | null; children: Snippet } = $props();
</script>

<Setting {name} {about} error={inFull(error ?? '')}><div class="controls">{@render children()}</div></Setting>

<style>
  .controls {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 12px;
    max-width: 560px;
  }

  .controls :global(label:not(.check)) {
    display: block;
    margin-bottom: 4px;
    font-weight: 400;
  }

  .controls :global(.beside) {
    display: flex;
    flex-wrap: wrap;
    align-items: end;
    gap: 8px 12px;
  }

  .controls :global(.beside > div) {
    flex: 1 1 180px;
  }

  .controls :global(.beside > .short) {
    flex: 0 0 120px;
  }

  .controls :global(input.field) {
    height: 32px;
  }

  .controls :global(.button) {
    white-space: normal;
    overflow-wrap: anywhere;
  }
</style>
