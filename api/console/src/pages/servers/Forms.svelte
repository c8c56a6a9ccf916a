<!-- Shows the open form, and the accounts of a new telephone system. -->
<script lang="ts">
  import { lazyWithTexts } from './guest/lazy';
  import Accounts from './Accounts.svelte';
  import AddressForm from './AddressForm.svelte';
  import { forms } from './open-form.svelte';
  import ChangeForm from './ChangeForm.svelte';
  import CloneForm from './CloneForm.svelte';
  import MacForm from './MacForm.svelte';
  import StopForm from './StopForm.svelte';

  const onclose = () => (forms.open = null);
  const create = lazyWithTexts(() => import('./CreateForm.svelte'), ['readiness', 'safety']);
  const move = lazyWithTexts(() => import('./MoveForm.svelte'), 'failover');
  const takeover = lazyWithTexts(() => import('../failover/TakeoverForm.svelte'), 'failover');
  const importing = lazyWithTexts(() => import('./archives/ImportForm.svelte'), 'archives');
  const exporting = lazyWithTexts(() => import('./archives/ExportForm.svelte'), 'archives');
  const password = lazyWithTexts(() => import('./guest/PasswordForm.svelte'));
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

{#each forms.open === null ? [] : [forms.open] as request (request)}
  {#if request.form === 'create'}{#if create.Component !== null}<create.Component {onclose} />{/if}
  {:else if request.form === 'takeover'}{#if takeover.Component !== null}<takeover.Component
        servers={request.servers}
        point={request.point}
        {onclose}
      />{/if}
  {:else if request.form === 'import'}{#if importing.Component !== null}<importing.Component {onclose} />{/if}
  {:else if request.form === 'export'}{#if exporting.Component !== null}<exporting.Component
        server={request.server}
        {onclose}
      />{/if}
  {:else if request.form === 'password'}{#if password.Component !== null}<password.Component
        server={request.server}
        {onclose}
      />{/if}
  {:else if request.form === 'clone'}<CloneForm server={request.server} {onclose} />
  {:else if request.form === 'move' || request.form === 'failback'}{#if move.Component !== null}<move.Component
        server={request.server}
        verb={request.form}
        {onclose}
      />{/if}
  {:else if request.form === 'stop' || request.form === 'restart'}<StopForm
      server={request.server}
      verb={request.form}
      {onclose}
    />
  {:else if request.form === 'mac'}<MacForm server={request.server} {onclose} />
  {:else if request.form === 'address'}<AddressForm server={request.server} old={request.old} {onclose} />
  {:else}<ChangeForm server={request.server} onlyName={request.form === 'rename'} {onclose} />{/if}
{/each}
{#each forms.accounts.slice(0, 1) as first (first)}<Accounts
    {...first}
    onclose={() => (forms.accounts = forms.accounts.slice(1))}
  />{/each}
