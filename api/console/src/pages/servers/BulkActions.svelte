<script lang="ts">
  import { words } from '../../words';
  import type { Privilege } from '../../lib/dto';
  import { attempt } from '../../state/attempt';
  import { may } from '../../state/session.svelte';
  import { toasts } from '../../state/toasts.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import SelectionBar from '../../components/SelectionBar.svelte';
  import type { Batch, Server, ServerName } from '../compute/dto';
  import { lazyWithTexts } from './guest/lazy';
  import { forms } from './open-form.svelte';
  import { fitting } from './health';
  import type { ServerSelection } from './selection.svelte';

  /** `selected` are the selected rows of this page, and `total` counts the servers that match. */
  const {
    selection,
    selected,
    total,
  }: { selection: ServerSelection; selected: readonly Server[]; total: number } = $props();

  type Action = Batch['action'] | 'takeOver';
  const ACTIONS: [Action, Privilege][] = [
    ['start', 'vps.operate'],
    ['stop', 'vps.operate'],
    ['restart', 'vps.operate'],
    ['move', 'vps.takeover'],
    ['replicate', 'replication.edit'],
    ['backup', 'replication.edit'],
    ['update', 'vps.enter'],
    ['takeOver', 'vps.takeover'],
  ];
  const texts = words.batches;
  const form = lazyWithTexts(() => import('./BatchForm.svelte'), 'failover');
  let request = $state.raw<{
    action: Batch['action'];
    servers: readonly ServerName[];
    moved: readonly Server[];
  } | null>(null);
  $effect(() => void form.load());

  const count = $derived(selection.servers.length);
  const isInSight = $derived(selected.length === count);

  /** The host decides about servers on other pages, whose states are not known here. */
  function serversFor(action: Action): readonly ServerName[] {
    const fitsAll = action === 'move' || action === 'replicate' || action === 'backup';
    return isInSight && !fitsAll
      ? fitting(action === 'update' ? 'restart' : action, selected)
      : selection.servers;
  }

  async function ask(action: Action): Promise<void> {
    // These forms warn of what each server would lose on another host.
    const changesHost = action === 'move' || action === 'takeOver';
    const moved = !changesHost ? [] : isInSight ? selected : await attempt(action, () => selection.fetch());
    if (moved === null) return;
    const eligible = fitting('takeOver', moved);
    if (action !== 'takeOver') request = { action, servers: serversFor(action), moved };
    else if (eligible.length > 0) forms.open = { form: 'takeover', servers: eligible };
    else toasts.complain(action, texts.fitsNone);
  }
</script>

<SelectionBar {selection} {count}>
  {#if count < total}
    <ActionButton kind="small" onclick={() => attempt('selection', () => selection.allThatMatch())}>
      <strong>{texts.selectAll(total)}</strong>
    </ActionButton>
  {/if}
  {#each ACTIONS.filter(([, privilege]) => may(privilege)) as [action] (action)}
    {@const fit = serversFor(action).length}
    <ActionButton kind="small" refused={fit === 0 ? texts.fitsNone : null} onclick={() => ask(action)}>
      {texts.buttons[action]}{fit === count ? '' : ` (${fit})`}
    </ActionButton>
  {/each}
</SelectionBar>
{#if request !== null && form.Component !== null}
  <form.Component {...request} onstarted={() => selection.clear()} onclose={() => (request = null)} />
{/if}
