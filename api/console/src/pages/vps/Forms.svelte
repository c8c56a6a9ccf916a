<!-- The form that is asked for, and the accounts of a new telephone system. -->
<script lang="ts">
  import { Later } from '../dashboard/later.svelte';
  import Accounts from './Accounts.svelte';
  import AddressForm from './AddressForm.svelte';
  import { forms } from './asked.svelte';
  import ChangeForm from './ChangeForm.svelte';
  import CloneForm from './CloneForm.svelte';
  import MacForm from './MacForm.svelte';
  import MoveForm from './MoveForm.svelte';
  import StopForm from './StopForm.svelte';
  import TakeoverForm from './TakeoverForm.svelte';

  const onclose = () => (forms.open = null);
  const create = new Later(() => import('./CreateForm.svelte'));
  $effect(() => (forms.open?.form === 'create' ? void create.load() : undefined));
</script>

{#each forms.open === null ? [] : [forms.open] as asked (asked)}
  {#if asked.form === 'create'}{#if create.Component !== null}<create.Component {onclose} />{/if}
  {:else if asked.form === 'takeover'}<TakeoverForm servers={asked.servers} point={asked.point} {onclose} />
  {:else if asked.form === 'clone'}<CloneForm vps={asked.vps} {onclose} />
  {:else if asked.form === 'move'}<MoveForm vps={asked.vps} {onclose} />
  {:else if asked.form === 'stop'}<StopForm vps={asked.vps} {onclose} />
  {:else if asked.form === 'mac'}<MacForm vps={asked.vps} {onclose} />
  {:else if asked.form === 'address'}<AddressForm vps={asked.vps} old={asked.old} {onclose} />
  {:else}<ChangeForm vps={asked.vps} onlyName={asked.form === 'rename'} {onclose} />{/if}
{/each}
{#each forms.accounts.slice(0, 1) as first (first)}<Accounts {...first} onclose={() => (forms.accounts = forms.accounts.slice(1))} />{/each}
