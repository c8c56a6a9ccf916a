<!-- What hosts noted about an address without blocking it. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Explanation } from '../../../lib/dto';
  import AttackedSystem from '../../../components/AttackedSystem.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';

  const { notes }: { notes: Explanation['notes'] } = $props();
</script>

<section>
  <h2>{words.ip.notes}</h2>
  <ul>
    {#each notes as note (note.id)}
      <li>
        <span>{words.ip.noteKinds[note.kind]}</span>
        <AttackedSystem address={note.victim} />
        <Timestamp at={note.at} />
      </li>
    {/each}
  </ul>
</section>

<style>
  li {
    display: flex;
    flex-wrap: wrap;
    gap: 2px 16px;
    padding-block: 8px;
    border-bottom: 1px solid var(--line);
  }

  li span {
    flex: 1 1 280px;
  }
</style>
