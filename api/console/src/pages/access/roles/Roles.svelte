<!-- Built-in and custom roles, with what each allows. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page, UserRole } from '../../../lib/dto';
  import { attempt } from '../../../state/attempt';
  import { Resource } from '../../../state/resource.svelte';
  import { may, sessions } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Loading from '../../../components/Loading.svelte';
  import RoleForm from './RoleForm.svelte';

  const texts = words.roles;
  const accessTexts = words.access;
  const PRIVILEGES = Object.keys(accessTexts.privileges).length;
  const list = new Resource<Page<UserRole>>(() => '/roles');
  let open = $state.raw<UserRole | 'new' | null>(null);

  $effect(() => list.follow());

  const reload = () => Promise.all([list.load(), sessions.refresh()]);

  async function remove({
    name,
    partition: customer,
    privileges,
    needs_second_factor,
  }: UserRole): Promise<void> {
    if ((await attempt(name, () => api.write('DELETE', `/roles/${name}`))) === null) return;
    const restore = () =>
      api.write('POST', '/roles', { name, partition: customer, privileges, needs_second_factor });
    toasts.show(name, accessTexts.removed(name), {
      label: words.addressMenu.undo,
      run: () => void attempt(name, restore).then(reload),
    });
    await reload();
  }
</script>

<PageHeader title={words.titles.roles} about={list.value === null ? '' : texts.results(list.value.total)}>
  {#if may('role.edit')}<ActionButton kind="main" onclick={() => (open = 'new')}>
      <Plus size={16} strokeWidth={1.75} />{texts.add}
    </ActionButton>{/if}
</PageHeader>

<p class="intro">{texts.note}</p>
<Loading resource={list} />
{#if list.value !== null}
  <table class="rows" aria-label={words.titles.roles}>
    <thead>
      <tr>
        <th>{accessTexts.role}</th><th>{accessTexts.privilegesTitle}</th><th>{words.titles.users}</th><th>
          <span class="unseen">{words.blocks.actions}</span>
        </th>
      </tr>
    </thead>
    <tbody>
      {#each list.value.items as role (role.name)}
        {@const { name, privileges, users } = role}
        <tr>
          <th scope="row" class="wide nowrap">
            <strong>{name}</strong>
            <p class="dim small">{role.built_in ? texts.builtIn : texts.of(role.partition)}</p>
            {#if role.needs_second_factor}<p class="dim small">{texts.needsFactor}</p>{/if}
          </th>
          <td class="wide">
            {#if privileges.length === PRIVILEGES}{texts.every}
            {:else}<ul>
                {#each privileges as privilege (privilege)}<li class="small" title={privilege}>
                    {accessTexts.privileges[privilege]}
                  </li>{/each}
              </ul>{/if}
          </td>
          <td class="nowrap">
            {#if may('user.read')}<a href="/users?role={name}">{accessTexts.users(users)}</a>{:else}–{/if}
          </td>
          <td class="act">
            {#if !role.built_in && may('role.edit') && sessions.me?.partitions.includes(role.partition)}
              <ActionButton kind="small" label={accessTexts.editNamed(name)} onclick={() => (open = role)}>
                {accessTexts.edit}
              </ActionButton>
              <ActionButton
                kind="small"
                label={accessTexts.removeNamed(name)}
                refused={users > 0 ? texts.inUse : null}
                onclick={() => remove(role)}
              >
                {accessTexts.remove}
              </ActionButton>
            {/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
{/if}

{#if open !== null}<RoleForm
    before={open === 'new' ? null : open}
    onchange={reload}
    onclose={() => (open = null)}
  />{/if}

<style>
  ul {
    display: flex;
    flex-wrap: wrap;
    gap: 4px;
    padding-block: 6px;
  }

  li {
    padding: 2px 8px;
    border: 1px solid var(--line);
    border-radius: var(--round);
  }
</style>
