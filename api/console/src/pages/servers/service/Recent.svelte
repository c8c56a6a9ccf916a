<!-- The calls of the last hour that failed or sounded bad, each count as a link to them. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Service } from '../../../lib/dto';
  import { may } from '../../../state/session.svelte';
  import { callsPage, type Scope } from '../calls/links';

  const { recent, scope }: { recent: Service['recent_calls']; scope: Scope } = $props();
</script>

{#each ['bad', 'failed'] as const as show (show)}
  {#if recent?.[show]}
    {@const text = words.service.recent[show](recent[show], recent.calls)}
    <p>
      {#if may('calls.read')}<a href={callsPage(scope, { show })}>{text}</a>{:else}{text}{/if}
    </p>
  {/if}
{/each}

<style>
  p,
  a {
    color: var(--warn-text);
    line-height: 24px;
  }
</style>
