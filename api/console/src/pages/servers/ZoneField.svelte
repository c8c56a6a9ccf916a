<!-- The time zone of a container, with the zones that the browser knows as suggestions. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Sending } from '../../state/sending.svelte';
  import Field from '../../components/Field.svelte';

  let { value = $bindable(), hint, sending }: { value: string; hint: string; sending: Sending } = $props();

  const id = $props.id();
</script>

<Field
  name="time_zone"
  list={id}
  autocapitalize="off"
  label={words.servers.timeZone}
  {hint}
  {sending}
  bind:value
/>
<datalist {id}>
  {#each Intl.supportedValuesOf('timeZone') as zone (zone)}<option value={zone}></option>{/each}
</datalist>
