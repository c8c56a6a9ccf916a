<!-- Shows on which host each server starts after a takeover, and from which state. -->
<script lang="ts">
  import { words } from '../../words';
  import { shortTime } from '../../lib/format';
  import { clock } from '../../state/clock.svelte';
  import type { Server } from '../compute/dto';

  /** `off` are the servers that stay because they are switched off. */
  const { servers, off = [] }: { servers: readonly Server[]; off?: readonly Server[] } = $props();

  const texts = words.failover;
</script>

{#if servers.some((server) => !server.shared_with)}<p>{texts.takeOverSeveralHelp}</p>{/if}
<ul>
  {#each servers as { id, name, recovery, shared_with } (id)}
    <li>
      <strong>{name}</strong>
      {#if shared_with?.length}{words.servers.shared
          .goesOn}{:else if recovery?.host && recovery.taken_at}{texts.goesOn(
          recovery.host.name,
          shortTime(recovery.taken_at, clock.now),
        )}{:else}<span>{texts.noPoint}</span>{/if}
    </li>
  {/each}
  {#each off as { id, name } (id)}<li class="dim"><strong>{name}</strong> {texts.switchedOff}</li>{/each}
</ul>

<style>
  span {
    color: var(--warn-text);
  }
</style>
