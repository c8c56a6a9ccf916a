<!-- The form that is asked for, and the accounts of a new telephone system. -->
<script lang="ts">
  import { lazyWithTexts } from '../guest/lazy';
  import Accounts from './Accounts.svelte';
  import AddressForm from './AddressForm.svelte';
  import { forms } from './asked.svelte';
  import ChangeForm from './ChangeForm.svelte';
  import CloneForm from './CloneForm.svelte';
  import MacForm from './MacForm.svelte';
  import StopForm from './StopForm.svelte';

  const onclose = () => (forms.open = null);
  const create = lazyWithTexts(() => import('./CreateForm.svelte'), ['readiness', 'safety']);
  const move = lazyWithTexts(() => import('./MoveForm.svelte'), 'failover');
  const takeover = lazyWithTexts(() => import('../failover/TakeoverForm.svelte'), 'failover');
  const importing = lazyWithTexts(() => import('../archives/ImportForm.svelte'), 'archives');
  const exporting = lazyWithTexts(() => import('../archives/ExportForm.svelte'), 'archives');
  const password = lazyWithTexts(() => import('../guest/PasswordForm.svelte'));
  const lazyForms: Record<string, { load: () => Promise<void> }> = {
    create,
    move,
    failback: move,
    takeover,
    password,
    import: importing,
    export: exporting,
  };
  $effect(() => void lazyForms[forms.open?.form ?? '']?.load());
</script>

{#each forms.open === null ? [] : [forms.open] as asked (asked)}
  {#if asked.form === 'create'}{#if create.Component !== null}<create.Component {onclose} />{/if}
  {:else if asked.form === 'takeover'}{#if takeover.Component !== null}<takeover.Component
        servers={asked.servers}
        point={asked.point}
        {onclose}
      />{/if}
  {:else if asked.form === 'import'}{#if importing.Component !== null}<importing.Component {onclose} />{/if}
  {:else if asked.form === 'export'}{#if exporting.Component !== null}<exporting.Component
        server={asked.server}
        {onclose}
      />{/if}
  {:else if asked.form === 'password'}{#if password.Component !== null}<password.Component
        server={asked.server}
        {onclose}
      />{/if}
  {:else if asked.form === 'clone'}<CloneForm server={asked.server} {onclose} />
  {:else if asked.form === 'move' || asked.form === 'failback'}{#if move.Component !== null}<move.Component
        server={asked.server}
        verb={asked.form}
        {onclose}
      />{/if}
  {:else if asked.form === 'stop' || asked.form === 'restart'}<StopForm
      server={asked.server}
      verb={asked.form}
      {onclose}
    />
  {:else if asked.form === 'mac'}<MacForm server={asked.server} {onclose} />
  {:else if asked.form === 'address'}<AddressForm server={asked.server} old={asked.old} {onclose} />
  {:else}<ChangeForm server={asked.server} onlyName={asked.form === 'rename'} {onclose} />{/if}
{/each}
{#each forms.accounts.slice(0, 1) as first (first)}<Accounts
    {...first}
    onclose={() => (forms.accounts = forms.accounts.slice(1))}
  />{/each}
