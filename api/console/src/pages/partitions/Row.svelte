<!-- A partition with its buttons, and below them its use and quotas. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Partition } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import { may } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Loading from '../../components/Loading.svelte';
  import type { Quotas } from '../compute/dto';
  import { mayAct } from '../compute/writes';
  import QuotaForm from './QuotaForm.svelte';
  import { remove } from './removal';
  import Usage from './Usage.svelte';

  const { partition }: { partition: Partition } = $props();

  const say = words.partitions;
  const shared = words.access;
  const { name, users, state: standing } = $derived(partition);
  // Each row makes a request of its own, so they ask seldom.
  const quotas = new Polled<Quotas>(() => (may('vps.read') ? `/partitions/${name}` : null), {
    idleMs: 60_000,
  });
  $effect(() => quotas.follow());
  let editing = $state(false);
</script>

<tbody>
  <tr>
    <th scope="row" class="first">
      {#if may('vps.read') && name !== 'system'}<a href="/partitions/{name}">
          <strong>{name}</strong>
        </a>{:else}<strong>{name}</strong>{/if}
      {#if name === 'system'}<div class="dim small">{say.system}</div>{:else if standing !== 'active'}<div
          class="small warn"
        >
          {say.states[standing]}
        </div>{/if}
    </th>
    <td>
      {#if may('user.read')}<a href="/users?partition={name}">{shared.users(users)}</a>{:else}{shared.users(
          users,
        )}{/if}
    </td>
    <td class="act wide">
      <div class="buttons">
        {#if mayAct('partition.edit') && name !== 'system'}
          {#if quotas.value !== null}<Act
              kind="small"
              label={say.quotasOf(name)}
              onclick={() => (editing = true)}
            >
              {say.quotas}
            </Act>{/if}
          <Act
            kind="small"
            label={shared.removeNamed(name)}
            refused={standing === 'removing' ? (say.states[standing] ?? null) : null}
            onclick={() => remove(name)}
          >
            {shared.remove}
          </Act>
        {/if}
        {#if may('user.read') && mayAct('user.edit')}<a
            class="button small"
            href="/users?partition={name}&add=*"
            aria-label={say.inviteNamed(name)}
          >
            {say.invite}
          </a>{/if}
      </div>
    </td>
  </tr>
  {#if may('vps.read')}
    <tr class="usage">
      <td colspan="3" class="wide">
        <Loading of={quotas} />
        {#if quotas.value !== null}<Usage quotas={quotas.value} />{/if}
        {#if editing && quotas.value !== null}<QuotaForm
            quotas={quotas.value}
            onclose={() => (editing = false)}
          />{/if}
      </td>
    </tr>
  {/if}
</tbody>

<style>
  .buttons {
    display: inline-flex;
    flex-wrap: wrap;
    gap: 4px;
  }

  /* Both rows are one partition, so no line and no highlight parts them. */
  tbody tr:hover {
    background: none;
  }

  tbody .usage {
    padding: 0;
    border-top: 0;
  }

  tbody .usage td {
    padding: 2px 0 12px;
    border-top: 0;
  }
</style>
