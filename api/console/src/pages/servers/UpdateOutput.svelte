<!-- What the command of an update has printed in one server. It is fetched when it is opened. -->
<script lang="ts">
  import { words } from '../../words';
  import { Polled } from '../../state/polled.svelte';
  import Loading from '../../components/Loading.svelte';
  import type { UpdateOutput } from '../compute/dto';

  const { path }: { path: string } = $props();

  let isOpen = $state(false);
  const output = new Polled<UpdateOutput>(() => (isOpen ? path : null), { idleMs: 600_000 });
  $effect(() => output.follow());
</script>

<details class="small" bind:open={isOpen}>
  <summary>{words.batches.output}</summary>
  {#if output.value !== null}<pre class="mono">{output.value.lines.join('\n')}</pre>
  {:else if isOpen}<Loading resource={output} />{/if}
</details>

<style>
  details {
    grid-column: 1 / -1;
  }

  summary {
    cursor: pointer;
  }

  pre {
    margin-block: 4px 0;
    white-space: pre-wrap;
  }
</style>
