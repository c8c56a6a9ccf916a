<!-- The states that this host derives from the log, and their rebuild. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import type { components } from '$openapi';
  import { attempt } from '../../../state/attempt';
  import { hosts } from '../../../state/cluster.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { may } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import HostText from '../../../components/HostText.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';

  type Projection = components['schemas']['Projection'];

  const texts = words.health;
  const EVERY_MS = 3000;
  const projections = new Resource<Page<Projection>>(() => '/projections', { every: EVERY_MS });
  $effect(() => projections.follow());

  const rows = $derived(projections.value?.items ?? []);
  const rebuilding = $derived(rows.some((row) => row.rebuild !== null));
  const refused = $derived(hosts.writesRefused ?? (rebuilding ? texts.rebuilding : null));

  function checked({ diverged_at: diverged, last_rebuild: last }: Projection): string {
    if (last !== null) return texts.outcomes[last.outcome];
    return diverged === null ? texts.neverRebuilt : texts.divergedAt(diverged);
  }

  async function rebuild(): Promise<void> {
    if (refused !== null) return;
    const started = await attempt('rebuild', () => api.write('POST', '/projections/rebuild'));
    if (started !== null) toasts.show('rebuild', texts.rebuildStarted);
    await projections.load();
  }
</script>

<section>
  <div class="title">
    <h2 id="projections">{texts.projections}</h2>
    {#if may('host.operate')}
      <button
        type="button"
        class="button small"
        aria-disabled={refused !== null}
        title={refused}
        onclick={rebuild}
      >
        {rebuilding ? texts.rebuilding : texts.rebuild}
      </button>
    {/if}
  </div>
  <p class="dim">{texts.projectionsHelp}</p>
  {#if projections.problem !== null}
    <p class="bad" role="alert"><ErrorMessage text={projections.problem.message} /></p>
  {:else if projections.value !== null}
    <table class="rows" aria-labelledby="projections">
      <thead>
        <tr>
          <th>{texts.projection}</th><th>{texts.progress}</th><th>{texts.checkpoint}</th><th>
            {texts.check}
          </th>
        </tr>
      </thead>
      <tbody>
        {#each rows as row (row.name)}
          <tr>
            <th scope="row" class="first" title={row.name}>{texts.projectionNames[row.name] ?? row.name}</th>
            <td>{row.rebuild === null ? texts.upTo(row.applied) : texts.rebuildingAt(row.rebuild.folded)}</td>
            <td data-label={texts.checkpoint}>
              {row.checkpoint === null ? texts.readsAll : texts.continuesAt(row.checkpoint)}
            </td>
            <td class="wide" class:bad={row.diverged_at !== null || row.last_rebuild?.outcome === 'failed'}>
              {checked(row)}{#if row.last_rebuild?.detail}: <HostText
                  text={safeText(row.last_rebuild.detail)}
                />{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</section>

<style>
  section {
    margin-bottom: 32px;
  }

  .title {
    display: flex;
    align-items: center;
    gap: 12px;
  }

  .title + .dim {
    padding-block: 2px 8px;
  }

  .bad {
    color: var(--bad);
  }
</style>
