<!-- What would become of a server if its host died, in one sentence. -->
<script lang="ts">
  import { words } from '../../../words';
  import { showsPast } from '../../../state/past.svelte';
  import type { ServerWithUsage } from '../../compute/dto';
  import { fateInWords } from './answer';

  /** With `withCause`, a second sentence says why the server would not recover by itself. */
  const { server, withCause = false }: { server: ServerWithUsage; withCause?: boolean } = $props();

  const { survival } = $derived(server);
</script>

<!-- In the state `unknown` the host may be dead already, and the page says what happens. -->
{#if survival !== null && server.state !== 'unknown' && !showsPast()}
  <p class={survival.gap === null ? 'dim' : 'warn'}>
    {fateInWords(survival, server.host.name)}
    {#if withCause && survival.gap !== null && survival.gap !== 'not_copied'}
      {words.safety.gaps[survival.gap]?.[1]}
    {/if}
  </p>
{/if}

<style>
  .warn {
    color: var(--warn-text);
  }
</style>
