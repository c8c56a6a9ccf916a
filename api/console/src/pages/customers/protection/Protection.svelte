<!-- A customer's page of the protection. -->
<script lang="ts">
  import { words } from '../../../words';
  import { route } from '../../../state/route.svelte';
  import { mayInOwn, ownCustomers } from '../../../state/session.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import EmptyState from '../../compute/EmptyState.svelte';
  import Parts from './Parts.svelte';

  const names = $derived(mayInOwn('sip.read') ? ownCustomers() : []);
  const customer = $derived(names.find((name) => name === route.params.get('partition')) ?? names[0]);
</script>

<PageHeader title={words.titles.protection}>
  {#if names.length > 1}<QuerySelect
      name="partition"
      label={words.compute.customer}
      shown
      choices={names.map((value) => ({ value, text: value }))}
    />{/if}
</PageHeader>

{#if customer === undefined}
  <EmptyState text={words.ownProtection.noCustomer} />
{:else}
  <p class="intro">{words.ownProtection.about}</p>
  {#key customer}<Parts {customer} />{/key}
{/if}
