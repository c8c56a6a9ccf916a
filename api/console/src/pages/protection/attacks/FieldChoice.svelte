<!--
  A selection list that writes a field of the search text. It is shown only while there is something
  to choose.
-->
<script lang="ts">
  import { route } from '../../../state/route.svelte';
  import { fieldIn, withField } from './query';

  interface Props {
    field: string;
    label: string;
    /** The text of the first choice, which removes the field. */
    all: string;
    choices: readonly { value: string; text: string }[];
  }

  const { field, label, all, choices }: Props = $props();

  const query = $derived(route.params.get('q') ?? '');
  const value = $derived(fieldIn(query, field) ?? '');
  const isOther = $derived(value !== '' && !choices.some((choice) => choice.value === value));
</script>

{#if choices.length > 1 || value !== ''}
  <label>
    <span class="unseen">{label}</span>
    <select
      class="field"
      {value}
      onchange={({ currentTarget }) =>
        route.filter({ q: withField(query, field, currentTarget.value === '' ? null : currentTarget.value) })}
    >
      <option value="">{all}</option>
      {#if isOther}<option {value}>{value}</option>{/if}
      {#each choices as choice (choice.value)}<option value={choice.value}>{choice.text}</option>{/each}
    </select>
  </label>
{/if}

<style>
  select {
    width: auto;
    max-width: 180px;
  }
</style>
