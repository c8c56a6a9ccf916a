<!-- The age of the newest recovery point beside its goal. -->
<script lang="ts">
  import { words } from '../../words';
  import { duration } from '../../lib/countdown';
  import type { Server } from '../compute/dto';

  const { recovery }: Pick<Server, 'recovery'> = $props();

  const texts = words.servers;
</script>

{#if recovery === null}
  <span class="dim nowrap">{texts.notReplicated}</span>
{:else}
  <span class="tabular nowrap" class:late={recovery.late}>
    {recovery.age_seconds === null
      ? texts.noPointYet
      : texts.old(duration(recovery.age_seconds * 1000))}{recovery.late ? `, ${texts.late}` : ''}
  </span>
  {#if recovery.goal_seconds !== null}<span class="dim small nowrap">
      {texts.goal(duration(recovery.goal_seconds * 1000))}
    </span>{/if}
{/if}

<style>
  .late {
    color: var(--warn-text);
    font-weight: 600;
  }
</style>
