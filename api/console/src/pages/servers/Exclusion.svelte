<!-- Whether backup jobs leave a server out. -->
<script lang="ts">
  import { words } from '../../words';
  import Select from '../../components/Select.svelte';
  import type { Server } from '../compute/dto';

  let { value = $bindable() }: { value: Server['exclude_from_backup'] } = $props();
</script>

<Select label={words.servers.exclude} bind:value>
  {#each Object.entries(words.servers.exclusions) as [name, text] (name)}<option value={name}>
      {text}
    </option>{/each}
</Select>
