<!-- A selection list whose value is a parameter of the address bar. -->
<script lang="ts">
  import { route } from '../state/route.svelte';

  interface Props {
    /** The name of the parameter in the address bar. */
    name: string;
    label: string;
    /** Whether the label is visible, not only read out. */
    shown?: boolean;
    /** The first one applies when the parameter is absent. */
    choices: readonly { value: string; text: string }[];
  }

  const { name, label, shown = false, choices }: Props = $props();

  const value = $derived(route.params.get(name) ?? choices[0]?.value ?? '');
</script>

<label>
  <span class:unseen={!shown} class="dim">{label}</span>
  <select
    class="field"
    {value}
    onchange={({ currentTarget }) =>
      route.filter({ [name]: currentTarget.value === choices[0]?.value ? null : currentTarget.value })}
  >
    {#each choices as choice (choice.value)}<option value={choice.value}>{choice.text}</option>{/each}
  </select>
</label>

<style>
  label {
    display: flex;
    align-items: center;
    gap: 8px;
  }

  select {
    width: auto;
    max-width: 220px;
  }
</style>
