<!-- The protection of one partition's systems. -->
<script lang="ts">
  import Attacks from './Attacks.svelte';
  import Blocks from './Blocks.svelte';
  import Countries from './Countries.svelte';
  import Lines from './Lines.svelte';
  import List from './List.svelte';

  const { partition }: { partition: string } = $props();
</script>

<Blocks {partition} of="offices" />
<Lines {partition} />
<Blocks {partition} of="attackers" />
<Attacks {partition} per={10} />
<List {partition} list="allow" />
<List {partition} list="deny" />
<Countries {partition} />
