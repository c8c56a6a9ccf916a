<!--
  Whether a server starts by itself on another host. It shows what the host reports, never the
  click.
-->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { hosts } from '../../state/cluster.svelte';
  import type { Server } from '../compute/dto';
  import { runAction } from '../compute/writes';

  const { server }: { server: Server } = $props();

  const texts = words.servers;
  const mode = $derived(server.safety.taken_over);
  const refused = $derived(hosts.writesRefused ?? (mode === null ? texts.failoverNeedsReplica : null));

  async function flip(): Promise<void> {
    if (refused !== null) return;
    const failover = mode === 'automatic' ? 'manual' : 'automatic';
    await runAction(server.name, words.compute.saved(server.name), () =>
      api.write('PATCH', `/vps/${server.id}`, { failover }),
    );
  }
</script>

<p>
  <button
    type="button"
    role="switch"
    aria-checked={mode === 'automatic'}
    aria-disabled={refused !== null}
    onclick={flip}
  >
    <span class="track"></span>{texts.autoFailover}
  </button>
  <span class="dim">{refused}</span>
</p>

<style>
  p,
  button {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 0 10px;
  }

  button {
    padding: 6px 0;
    border: 0;
    background: none;
    font-weight: 600;
  }

  [aria-disabled='true'] {
    color: var(--dim);
    cursor: not-allowed;
  }

  .track {
    display: flex;
    width: 36px;
    padding: 2px;
    border: 1px solid var(--line-strong);
    border-radius: 10px;
    color: var(--dim);
  }

  .track::before {
    content: '';
    border: 7px solid;
    border-radius: 50%;
  }

  [aria-checked='true'] .track {
    justify-content: flex-end;
    border-color: var(--accent);
    background: var(--accent);
    color: var(--on-accent);
  }
</style>
