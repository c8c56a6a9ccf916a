<!-- A customer's page of the protection. -->
<script lang="ts">
  import { words } from '../../words';
  import { route } from '../../state/route.svelte';
  import { mayInOwn, ownCustomers } from '../../state/session.svelte';
  import Choice from '../../components/Choice.svelte';
  import Head from '../../components/Head.svelte';
  import Nothing from '../compute/Nothing.svelte';
  import Parts from './Parts.svelte';

  const names = $derived(mayInOwn('sip.read') ? ownCustomers() : []);
  const customer = $derived(names.find((name) => name === route.params.get('partition')) ?? names[0]);
</script>

<Head title={words.titles.protection}>
  {#if names.length > 1}<Choice
      name="partition"
      label={words.compute.customer}
      shown
      choices={names.map((value) => ({ value, text: value }))}
    />{/if}
</Head>

{#if customer === undefined}
  <Nothing text={words.ownProtection.noCustomer} />
{:else}
  <p class="intro">{words.ownProtection.about}</p>
  {#key customer}<Parts {customer} />{/key}
{/if}
