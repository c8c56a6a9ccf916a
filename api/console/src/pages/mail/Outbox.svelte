<!-- Mails and webhook messages: what waits, what failed and why, and what was sent last. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Outbox } from '../../lib/dto';
  import { attempt } from '../../state/attempt';
  import { live } from '../../state/live.svelte';
  import { Resource } from '../../state/resource.svelte';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import { toasts } from '../../state/toasts.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import HostText from '../../components/HostText.svelte';
  import Loading from '../../components/Loading.svelte';
  import Pager from '../../components/Pager.svelte';
  import MessageRow from './MessageRow.svelte';
  import { inFull } from './mail';

  const texts = words.notifications;
  const CHANNELS = ['mail', 'webhook'] as const;
  const ROWS = 50;
  const EVERY_MS = 3000;
  const page = $derived(Math.max(1, Math.trunc(Number(route.params.get('page'))) || 1));
  const outbox = new Resource<Outbox>(() => '/outbox', { params: () => ({ page, per: ROWS }) });
  /** Rows do not move under the pointer. */
  let hovered = false;

  $effect(() => outbox.follow());
  $effect(() => {
    const timer = setInterval(() => hovered || live.paused || void outbox.load(), EVERY_MS);
    return () => clearInterval(timer);
  });

  async function retry(): Promise<void> {
    if ((await attempt('outbox', () => api.write('POST', '/outbox/retry'))) === null) return;
    toasts.show('outbox', texts.retried);
    await outbox.load();
  }
</script>

<Loading resource={outbox} />
{#if outbox.value !== null}
  {@const { items, total, ...queues } = outbox.value}
  <div class="top">
    <ul>
      {#each CHANNELS as channel (channel)}
        {@const { waiting, failed, error } = queues[channel]}
        <li>
          <strong>{texts.channels[channel]}</strong>
          <span class="tabular">{texts.queue(waiting, failed)}</span>
          {#if error !== null}<span class="bad">{texts.stuck} <HostText text={inFull(error)} /></span>{/if}
        </li>
      {/each}
    </ul>
    {#if may('settings.edit')}
      {@const hasUnsent = CHANNELS.some((channel) => queues[channel].waiting + queues[channel].failed > 0)}
      <ActionButton refused={hasUnsent ? null : texts.nothingToRetry} onclick={retry}>
        {texts.retry}
      </ActionButton>
    {/if}
  </div>
  {#if items.length > 0}
    <table
      class="rows"
      aria-label={texts.parts.outbox}
      onpointerenter={() => (hovered = true)}
      onpointerleave={() => (hovered = false)}
    >
      <thead>
        <tr><th>{texts.message}</th><th>{texts.to}</th><th>{texts.queued}</th><th>{texts.state}</th></tr>
      </thead>
      <tbody>
        {#each items as message (message.id)}<MessageRow {message} />{/each}
      </tbody>
    </table>
  {:else}
    <p class="none dim">
      {#if total === 0}{texts.empty}{:else}<a href={route.with({ page: null })}>{texts.firstPage}</a>{/if}
    </p>
  {/if}
  <Pager
    {page}
    pages={Math.ceil(total / ROWS)}
    onturn={(to) => route.go(route.with({ page: to === 1 ? null : to }))}
  />
{/if}

<style>
  .top {
    display: flex;
    flex-wrap: wrap;
    justify-content: space-between;
    align-items: start;
    gap: 8px 24px;
    padding-block: 14px;
    border-top: 1px solid var(--line);
  }

  ul {
    flex: 1 1 260px;
    line-height: 24px;
    overflow-wrap: anywhere;
  }

  .bad {
    display: block;
    color: var(--bad);
  }

  .none {
    max-width: 640px;
    padding-block: 16px;
  }
</style>
