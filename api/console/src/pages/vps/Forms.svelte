<!-- The form that is asked for. -->
<script lang="ts">
  import AddressForm from './AddressForm.svelte';
  import type { Asked } from './asked.svelte';
  import ChangeForm from './ChangeForm.svelte';
  import CloneForm from './CloneForm.svelte';
  import CreateForm from './CreateForm.svelte';
  import MacForm from './MacForm.svelte';
  import MoveForm from './MoveForm.svelte';
  import StopForm from './StopForm.svelte';
  import TakeoverForm from './TakeoverForm.svelte';

  const { asked, onclose }: { asked: Asked; onclose: () => void } = $props();
</script>

{#if asked.form === 'create'}<CreateForm {onclose} />
{:else if asked.form === 'takeover'}<TakeoverForm vps={asked.vps} point={asked.point} {onclose} />
{:else if asked.form === 'clone'}<CloneForm vps={asked.vps} {onclose} />
{:else if asked.form === 'move'}<MoveForm vps={asked.vps} {onclose} />
{:else if asked.form === 'stop'}<StopForm vps={asked.vps} {onclose} />
{:else if asked.form === 'mac'}<MacForm vps={asked.vps} {onclose} />
{:else if asked.form === 'address'}<AddressForm vps={asked.vps} old={asked.old} {onclose} />
{:else}<ChangeForm vps={asked.vps} onlyName={asked.form === 'rename'} {onclose} />{/if}
