<!-- Whether backup jobs leave a server out. -->
<script lang="ts">
  import { words } from '../../words';
  import Select from '../../components/Select.svelte';
  import type { Vps } from '../compute/dto';

  let { value = $bindable() }: { value: Vps['exclude_from_backup'] } = $props();
</script>

<Select label={words.vps.exclude} bind:value>
  {#each Object.entries(words.vps.exclusions) as [name, text] (name)}<option value={name}>
      {text}
    </option>{/each}
</Select>
