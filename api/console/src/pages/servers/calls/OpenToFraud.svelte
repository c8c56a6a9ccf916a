<!-- The servers at which toll fraud would not be stopped, and the cluster's home country. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Readiness } from '../../compute/dto';
  import Remark from '../../compute/Remark.svelte';
  import Names from '../../failover/safety/Names.svelte';
  import Home from './Home.svelte';

  const { open }: { open: Readiness['open_to_fraud'] } = $props();
</script>

<Home />
{#each open as { reason, servers } (reason)}
  <Remark tone="plain">
    <p>{words.calls.dialling.gaps[reason]}</p>
    <Names names={servers} />
  </Remark>
{/each}
