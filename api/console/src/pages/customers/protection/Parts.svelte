<!-- The protection of one customer's systems. -->
<script lang="ts">
  import Attacks from './Attacks.svelte';
  import Blocks from './Blocks.svelte';
  import Countries from './Countries.svelte';
  import FailingAccounts from './FailingAccounts.svelte';
  import List from './List.svelte';

  const { customer }: { customer: string } = $props();
</script>

<Blocks {customer} kind="offices" />
<FailingAccounts {customer} />
<Blocks {customer} kind="attackers" />
<Attacks {customer} per={10} />
<List {customer} list="allow" />
<List {customer} list="deny" />
<Countries {customer} />
