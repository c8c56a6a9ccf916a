<!-- How far each server is in a host's drain, or in the return after it. -->
<script lang="ts">
  import { words } from '../../words';
  import type { HostServers } from '../compute/dto';
  import { phonesBack } from '../compute/phones-back';
  import { reasonOf } from '../compute/reason';
  import Reason from '../compute/Reason.svelte';

  const { drain, label }: { drain: HostServers['drain']; label: string } = $props();

  const texts = words.failover;
  const done = $derived(drain.filter(({ state }) => state === 'done').length);
</script>

<div class="sum">
  <progress max={drain.length} value={done} aria-label={label}></progress>
  <span role="status">{texts.moved(done, drain.length)}</span>
</div>
<ul aria-label={label}>
  {#each drain as { vps: serverId, name, state, to, calls, overdue, problem, phones_back: phones, awaits_phones: isAwaited } (serverId)}
    <li>
      <a href="/servers/{serverId}">{name}</a>
      <div>
        <span data-state={state}>{texts.states[state]}</span>
        <span class="dim">
          {[state === 'waiting_for_calls' && `(${texts.calls(calls)})`, to !== null && `→\u00a0${to}`]
            .filter(Boolean)
            .join(' ')}
        </span>
        {#if overdue}<div class="dim small">{words.compute.overdue}</div>{/if}
        {#if phones !== null}<div class="dim small">{phonesBack(phones, isAwaited)}</div>{/if}
        {#if problem !== null}<div class="dim small"><Reason {...reasonOf({ detail: problem })} /></div>{/if}
      </div>
    </li>
  {/each}
</ul>

<style>
  .sum {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 12px;
  }

  progress {
    width: min(240px, 100%);
    height: 12px;
  }

  ul {
    display: grid;
    grid-template-columns: fit-content(40%) minmax(0, 1fr);
    gap: 0 24px;
    overflow-wrap: anywhere;
  }

  li {
    display: grid;
    grid-column: 1 / -1;
    grid-template-columns: subgrid;
    align-items: baseline;
  }

  a {
    padding-block: 3px;
  }

  [data-state='done'] {
    color: var(--good);
  }

  [data-state='no_room'] {
    color: var(--warn-text);
  }

  [data-state='failed'] {
    color: var(--bad);
  }
</style>
