<!-- Lists the sessions at all hosts, and lets the user end them. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { safeText } from '../../../lib/text';
  import { attempt } from '../../../state/attempt';
  import { hosts } from '../../../state/cluster.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { may } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import Address from '../../../components/Address.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';

  const texts = words.sessions;
  const EVERY_MS = 3000;
  const list = new Resource<components['schemas']['OpenSessionList']>(() => '/sessions', { every: EVERY_MS });
  $effect(() => list.follow());

  const open = $derived(list.value?.items ?? []);
  const refused = $derived(hosts.writesRefused);
  const allRefused = $derived(refused ?? (open.every((session) => session.this) ? texts.noOthers : null));

  async function end(path: string): Promise<void> {
    const done = await attempt(path, () => api.write<components['schemas']['SessionsEnded']>('DELETE', path));
    if (done !== null) toasts.show(path, texts.ended(done.ended));
    await list.load();
  }
</script>

<PageHeader title={words.titles.sessions} about={list.value === null ? '' : texts.results(open.length)}>
  <button
    type="button"
    class="button"
    aria-disabled={allRefused !== null}
    title={allRefused}
    onclick={() => allRefused ?? end('/sessions')}
  >
    {texts.endOthers}
  </button>
</PageHeader>

{#if list.problem !== null}
  <p role="alert">{words.blocks.failed} <ErrorMessage text={list.problem.message} /></p>
{/if}
<table
  class="rows"
  aria-label={words.titles.sessions}
  aria-busy={list.value === null && list.problem === null}
>
  <thead>
    <tr>
      <th>{texts.user}</th><th>{texts.address}</th><th>{texts.host}</th><th>{texts.since}</th><th>
        <span class="unseen">{texts.actions}</span>
      </th>
    </tr>
  </thead>
  <tbody>
    {#each open as { id, name, address, host, since, this: isOwn } (id)}
      <tr>
        <th scope="row" class="first"><bdi>{safeText(name)}</bdi></th>
        <td data-label={texts.address}><Address {address} /></td>
        <td data-label={texts.host}>
          {#if may('host.read')}<a class="mono" href="/hosts/{host.id}">
              {safeText(host.name)}
            </a>{:else}<span class="mono">{safeText(host.name)}</span>{/if}
        </td>
        <td data-label={texts.since}><Timestamp at={since} /></td>
        <td class="act">
          {#if isOwn}<span class="dim small">{texts.own}</span>
          {:else}
            <button
              type="button"
              class="button small"
              aria-label={texts.endNamed(address, host.name)}
              aria-disabled={refused !== null}
              title={refused}
              onclick={() => refused ?? end(`/sessions/${id}`)}
            >
              {texts.end}
            </button>
          {/if}
        </td>
      </tr>
    {/each}
  </tbody>
</table>
{#if may('log.read')}<p><a href="/events?kind=access">{texts.history}</a></p>{/if}

<style>
  p {
    padding-top: 16px;
  }
</style>
