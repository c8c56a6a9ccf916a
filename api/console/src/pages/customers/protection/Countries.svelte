<!-- The countries that may reach a customer's systems. -->
<script lang="ts">
  import { words } from '../../../words';
  import { Polled } from '../../../state/polled.svelte';
  import { mayInOwn } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import type { CustomerCountries } from '../../compute/dto';
  import Remark from '../../compute/Remark.svelte';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';

  const { customer }: { customer: string } = $props();

  const texts = words.ownProtection;
  const regionNames = new Intl.DisplayNames(words.locale, { type: 'region' });
  const chosen = new Polled<CustomerCountries>(() => `/partitions/${customer}/countries`, {
    idleMs: 30_000,
  });
  $effect(() => chosen.follow());

  const form = new Lazy(() => import('./CountriesForm.svelte'));
  let editing = $state(false);
  $effect(() => {
    if (editing) void form.load();
  });
</script>

<Section title={texts.countries}>
  {#snippet actions()}
    {#if mayInOwn('sip.lists') && chosen.value !== null}<ActionButton
        kind="small"
        onclick={() => (editing = true)}
      >
        {texts.chooseCountries}
      </ActionButton>{/if}
  {/snippet}
  <Loading resource={chosen} />
  {#if chosen.value !== null}
    {@const { policy, countries, has_database } = chosen.value}
    <p>
      {texts.policies[policy]}{policy === 'off'
        ? ''
        : `: ${countries.map((code) => regionNames.of(code)).join(', ')}`}.
    </p>
    {#if !has_database && policy !== 'off'}<Remark>{texts.noDatabase}</Remark>{/if}
    {#if editing && form.Component !== null}<form.Component
        {customer}
        original={chosen.value}
        onclose={() => (editing = false)}
      />{/if}
  {/if}
</Section>
