<!-- Who is signed in at any host, and the way to end a session. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../words';
  import * as api from '../lib/api';
  import { visible } from '../lib/text';
  import { attempt } from '../state/attempt';
  import { hosts } from '../state/cluster.svelte';
  import { Resource } from '../state/resource.svelte';
  import { may } from '../state/session.svelte';
  import { toasts } from '../state/toasts.svelte';
  import Address from '../components/Address.svelte';
  import Head from '../components/Head.svelte';
  import Message from '../components/Message.svelte';
  import When from '../components/When.svelte';

  const say = words.sessions;
  const EVERY_MS = 3000;
  const list = new Resource<components['schemas']['OpenSessionList']>(() => '/sessions', { every: EVERY_MS });
  $effect(() => list.follow());

  const open = $derived(list.value?.items ?? []);
  const refused = $derived(hosts.writesRefused);
  const allRefused = $derived(refused ?? (open.every((session) => session.this) ? say.noOthers : null));

  async function end(path: string): Promise<void> {
    const done = await attempt(path, () => api.write<components['schemas']['SessionsEnded']>('DELETE', path));
    if (done !== null) toasts.say(path, say.ended(done.ended));
    await list.load();
  }
</script>

<Head title={words.titles.sessions} about={list.value === null ? '' : say.results(open.length)}>
  <button
    type="button"
    class="button"
    aria-disabled={allRefused !== null}
    title={allRefused}
    onclick={() => allRefused ?? end('/sessions')}
  >
    {say.endOthers}
  </button>
</Head>

{#if list.problem !== null}
  <p role="alert">{words.blocks.failed} <Message text={list.problem.message} /></p>
{/if}
<table
  class="rows"
  aria-label={words.titles.sessions}
  aria-busy={list.value === null && list.problem === null}
>
  <thead>
    <tr>
      <th>{say.user}</th><th>{say.address}</th><th>{say.host}</th><th>{say.since}</th><th>
        <span class="unseen">{say.actions}</span>
      </th>
    </tr>
  </thead>
  <tbody>
    {#each open as { id, name, address, host, since, this: isOwn } (id)}
      <tr>
        <th scope="row" class="first"><bdi>{visible(name)}</bdi></th>
        <td data-label={say.address}><Address {address} /></td>
        <td data-label={say.host}>
          {#if may('host.read')}<a class="mono" href="/hosts/{host.id}">
              {visible(host.name)}
            </a>{:else}<span class="mono">{visible(host.name)}</span>{/if}
        </td>
        <td data-label={say.since}><When at={since} /></td>
        <td class="act">
          {#if isOwn}<span class="dim small">{say.own}</span>
          {:else}
            <button
              type="button"
              class="button small"
              aria-label={say.endNamed(address, host.name)}
              aria-disabled={refused !== null}
              title={refused}
              onclick={() => refused ?? end(`/sessions/${id}`)}
            >
              {say.end}
            </button>
          {/if}
        </td>
      </tr>
    {/each}
  </tbody>
</table>
{#if may('log.read')}<p><a href="/events?kind=access">{say.history}</a></p>{/if}

<style>
  p {
    padding-top: 16px;
  }
</style>
