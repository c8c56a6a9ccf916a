<!-- The partitions that the user reaches. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Page, Partition } from '../../lib/dto';
  import { attempt } from '../../state/attempt';
  import { Resource } from '../../state/resource.svelte';
  import { route } from '../../state/route.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { may, sessions } from '../../state/session.svelte';
  import { toasts } from '../../state/toasts.svelte';
  import Act from '../../components/Act.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Head from '../../components/Head.svelte';
  import Loading from '../../components/Loading.svelte';

  const say = words.partitions;
  const shared = words.access;
  const list = new Resource<Page<Partition>>(() => '/partitions');
  const sending = new Sending();
  let adding = $state(false);
  let wanted = $state('');

  $effect(() => list.follow());

  const create = (name: string) => api.write('POST', '/partitions', { name });
  /** Forms take their partitions from the session. */
  const reload = () => sessions.refresh().then(() => list.load());

  function close(): void {
    adding = false;
    wanted = '';
    sending.problem = null;
  }

  async function add(): Promise<void> {
    const name = wanted.trim();
    if ((await sending.run(() => create(name))) === null) return;
    close();
    toasts.say(name, shared.added(name));
    await reload();
  }

  async function remove(name: string): Promise<void> {
    if ((await attempt(name, () => api.write('DELETE', `/partitions/${name}`))) === null) return;
    toasts.say(name, shared.removed(name), { label: words.addressMenu.undo, run: () => void attempt(name, () => create(name)).then(reload) });
    await reload();
  }
</script>

<Head title={words.titles.partitions} about={route.at !== null ? shared.onlyNow : list.value === null ? '' : say.results(list.value.total)}>
  {#if may('partition.edit')}<Act kind="main" onclick={() => (adding = true)}><Plus size={16} strokeWidth={1.75} />{say.add}</Act>{/if}
</Head>

<p class="dim">{say.note}</p>
<Loading of={list} />
{#if list.value !== null}
  <table class="rows" aria-label={words.titles.partitions}>
    <thead><tr><th>{shared.partition}</th><th>{words.titles.users}</th><th><span class="unseen">{words.blocks.actions}</span></th></tr></thead>
    <tbody>
      {#each list.value.items as { name, users } (name)}
        <tr>
          <th scope="row" class="wide"><strong>{name}</strong>{#if name === 'system'}<div class="dim small">{say.system}</div>{/if}</th>
          <td>{#if may('user.read')}<a href="/users?partition={name}">{shared.users(users)}</a>{:else}{shared.users(users)}{/if}</td>
          <td class="act">
            {#if may('partition.edit') && name !== 'system'}
              <Act kind="small" label={shared.removeNamed(name)} refused={users > 0 ? say.inUse : null} onclick={() => remove(name)}>{shared.remove}</Act>
            {/if}
            {#if may('user.read') && may('user.edit')}<a class="button small" href="/users?partition={name}&add=*" aria-label={say.inviteNamed(name)}>{say.invite}</a>{/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
{/if}

{#if adding}
  <DialogForm title={say.add} submit={shared.add} busy={sending.busy} problem={sending.message} onsubmit={add} onclose={close}>
    <Field name="name" autocapitalize="off" label={shared.name} hint={shared.nameHint('acme')} {sending} bind:value={wanted} />
  </DialogForm>
{/if}

<style>
  p {
    padding-block: 12px;
  }
</style>
