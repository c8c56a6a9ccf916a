<!-- What servers would lose on another host. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Server } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { warningsOf } from './warnings';

  const { servers }: { servers: readonly Server[] } = $props();

  const MAX_NAMES = 8;
</script>

{#each warningsOf(servers) as { text, isNote, names } (text)}
  {@const shown = names.slice(0, MAX_NAMES).join(', ')}
  <Remark tone={isNote ? 'plain' : 'bad'}>
    <strong>
      {names.length > MAX_NAMES ? words.failover.andMore(shown, names.length - MAX_NAMES) : shown}:
    </strong>
    {text}
  </Remark>
{/each}
