<!-- The phones that work from an address, and those of the telephone system that has it. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import { may } from '../../../state/session.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import { callsPage } from '../calls/links';
  import Failing from './Failing.svelte';
  import { polledPhones } from './phones';
  import Phones from './Phones.svelte';
  import SystemPhones from './SystemPhones.svelte';

  let {
    address,
    isSystem,
    hasPhones = $bindable(),
  }: { address: string; isSystem: boolean; hasPhones: boolean } = $props();

  const texts = words.service;
  // The page is created again for each address, so the value need not be tracked.
  const pageAddress = untrack(() => address);
  const from = polledPhones(() => '/phones', { q: pageAddress });
  const served = polledPhones(() => (isSystem ? '/phones' : null), { system: pageAddress });
  $effect(() => from.follow());
  $effect(() => served.follow());

  /** The search also finds accounts that contain the address. */
  const phonesAtAddress = $derived(from.value?.items.filter((phone) => phone.address === pageAddress) ?? []);
  const failingHere = $derived(
    from.value?.failing.filter((account) => account.address === pageAddress) ?? [],
  );
  $effect(() => void (hasPhones = phonesAtAddress.length + failingHere.length > 0));
</script>

<Failing accounts={[...failingHere, ...(served.value?.failing ?? [])]} namesSystem={failingHere.length > 0} />
{#if phonesAtAddress.length > 0 || from.problem !== null}
  <Section title={texts.phonesHere}>
    <Loading resource={from} />
    {#if phonesAtAddress.length > 0}<Phones
        phones={phonesAtAddress}
        label={texts.phonesHere}
        isOfAddress
      />{/if}
  </Section>
{/if}
{#if isSystem}
  <Section title={texts.phonesOfSystem}>
    {#snippet actions()}
      {#if may('calls.read')}<a class="button small" href={callsPage({ system: pageAddress })}>
          {words.titles.calls}
        </a>{/if}
    {/snippet}
    <Loading resource={served} />
    <SystemPhones list={served.value} label={texts.phonesOfSystem} />
  </Section>
{/if}
