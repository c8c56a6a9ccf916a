<!--
  Says since when this console's host is silent, and leads to the same page at the other hosts.
-->
<script lang="ts">
  import { words } from '../words';
  import { otherConsoles } from '../lib/cluster';
  import { timeOfDay } from '../lib/format';
  import { hosts } from '../state/cluster.svelte';
  import { route } from '../state/route.svelte';
  import { silence } from '../state/silence.svelte';
  import Notice from './Notice.svelte';

  const { host }: { host: string } = $props();

  const texts = words.live;
</script>

<div aria-live="polite">
  {#if silence.since !== null}
    <Notice tone="bad">
      <strong>{texts.silentSince(host, timeOfDay(silence.since))}</strong>
      <span>{texts.silentHelp}</span>
      {#each otherConsoles(hosts.cluster?.hosts ?? [], location.port) as { name, origin } (name)}
        <a class="button small" href={origin + route.with({})}>{texts.consoleOf(name)}</a>
      {/each}
    </Notice>
  {/if}
</div>
