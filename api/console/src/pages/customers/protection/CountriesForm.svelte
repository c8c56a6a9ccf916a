<!-- Chooses the countries that may reach a customer's systems. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import CheckboxGroup from '../../../components/CheckboxGroup.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import type { CustomerCountries } from '../../compute/dto';
  import Remark from '../../compute/Remark.svelte';
  import { announceDone } from '../../compute/writes';
  import { COUNTRIES, findCountries } from '../../protection/firewall/countries';

  const {
    customer,
    original,
    onclose,
  }: { customer: string; original: CustomerCountries; onclose: () => void } = $props();

  const FOUND = 6;
  const labels = words.ownProtection;
  const sending = new Sending();
  const texts = Object.fromEntries(COUNTRIES.map(({ code, name }) => [code, name]));
  const draft = $state(untrack(() => ({ policy: original.policy, countries: [...original.countries] })));
  let search = $state('');

  const found = $derived(search.trim() === '' ? [] : findCountries(search).slice(0, FOUND));
  const names = $derived([...new Set([...found.map(({ code }) => code), ...draft.countries])]);

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('PUT', `/partitions/${customer}/countries`, draft))) === null)
      return;
    announceDone(customer, labels.countriesSaved);
    onclose();
  }
</script>

<DialogForm
  title={labels.chooseCountries}
  submit={words.compute.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Select label={labels.policy} hint={labels.countriesHelp} bind:value={draft.policy}>
    {#each Object.entries(labels.policies) as [value, text] (value)}<option {value}>{text}</option>{/each}
  </Select>
  {#if draft.policy !== 'off'}
    <Field name="countries" type="search" label={labels.findCountry} {sending} bind:value={search} />
    {#if names.length > 0}<CheckboxGroup
        legend={labels.countries}
        {names}
        {texts}
        bind:chosen={draft.countries}
      />{/if}
    {#if !original.has_database}<Remark>{labels.noDatabase}</Remark>{/if}
  {/if}
</DialogForm>
