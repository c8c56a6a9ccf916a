<!-- The pools of a host, and what it lacks to run servers. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { attempt } from '../../../state/attempt';
  import { showsPast } from '../../../state/past.svelte';
  import { questions } from '../../../state/questions.svelte';
  import { reachesAll } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Section from '../../../components/Section.svelte';
  import type { HostStorage, Pool, Started } from '../../compute/dto';
  import Meter from '../../compute/Meter.svelte';
  import Missing from '../../compute/Missing.svelte';
  import { virtualizationWarning } from '../../compute/readiness';
  import Remark from '../../compute/Remark.svelte';
  import { size } from '../../compute/units';
  import { announceTask, mayAct } from '../../compute/writes';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import { lazyWithTexts } from '../guest/lazy';
  import { whyNoPool } from './pool';

  const { row }: { row: HostStorage } = $props();

  const texts = words.storage;
  const computeTexts = words.compute;
  const abilities = $derived([...row.engines, ...row.stores]);
  const ready = $derived(abilities.filter(({ missing }) => missing === null).map(({ name }) => name));
  const lacking = $derived(abilities.filter(({ missing }) => missing !== null));
  const refused = $derived(whyNoPool(row));
  const adoptForm = lazyWithTexts(() => import('../adoption/AdoptForm.svelte'), 'adoption');
  const poolForm = new Lazy(() => import('./PoolForm.svelte'));
  let adding = $state(false);
  let adopting = $state(false);
  let growing = $state.raw<Pool | null>(null);
  let repairing = $state.raw<Pool | null>(null);
  $effect(() => {
    if (adding) void poolForm.load();
  });
  $effect(() => {
    if (adopting) void adoptForm.load();
  });

  /**
   * Only a pool in a loop file can be grown here, and the engine service gives each such file this
   * name.
   */
  const isInFile = ({ location }: Pool) => location.endsWith('/pool.img');
  const named = (verb: string, { name }: Pool) => texts.poolOn(computeTexts.named(verb, name), row.host.name);

  async function remove(pool: Pool): Promise<void> {
    const { name } = pool;
    if (
      !(await questions.ask({
        title: named(computeTexts.remove, pool),
        text: texts.removePoolHelp,
        yes: computeTexts.remove,
      }))
    )
      return;
    const started = await attempt(name, () =>
      api.write<Started>('DELETE', `/storage/pools/${name}${api.query({ host: row.host.id })}`),
    );
    if (started !== null) announceTask(name, 'remove_pool', started);
  }

  const growForm = new Lazy(() => import('./GrowForm.svelte'));
  $effect(() => {
    if (growing !== null) void growForm.load();
  });
  const disksForm = new Lazy(() => import('./DisksForm.svelte'));
  $effect(() => {
    if (repairing !== null) void disksForm.load();
  });
</script>

<Section
  title={texts.poolsOf(row.host.name)}
  about={[computeTexts.servers(row.servers), ...(ready.length > 0 ? [texts.has(ready.join(', '))] : [])].join(
    ' · ',
  )}
>
  {#snippet actions()}
    {#if mayAct('storage.edit')}
      {#if reachesAll()}<ActionButton
          kind="small"
          label="{texts.adoptPool}: {row.host.name}"
          {refused}
          onclick={() => (adopting = true)}
        >
          {texts.adoptPool}
        </ActionButton>{/if}
      <ActionButton
        kind="small"
        label="{texts.addPool}: {row.host.name}"
        {refused}
        onclick={() => (adding = true)}
      >
        {texts.addPool}
      </ActionButton>
    {/if}
  {/snippet}
  {#if !row.active}<Remark tone="bad">{words.cluster.silent(row.host.name, 1)}</Remark>{/if}
  {#if row.missing !== null}<Missing lack={row.missing} about={texts.cannotRun} />{/if}
  {#if row.pools.length > 0}
    <table class="rows" aria-label={texts.poolsOf(row.host.name)}>
      <thead>
        <tr>
          <th>{computeTexts.pool}</th><th>{texts.kind}</th><th>{texts.location}</th>{#if !showsPast()}<th>
              {texts.space}
            </th>{/if}{#if mayAct('storage.edit')}<th>
              <span class="unseen">{words.blocks.actions}</span>
            </th>{/if}
        </tr>
      </thead>
      <tbody>
        {#each row.pools as pool (pool.name)}
          {@const { name, kind, location, total_bytes: total, free_bytes: free } = pool}
          <tr>
            <th scope="row" class="first"><strong>{name}</strong></th>
            <td>{kind}</td>
            <td class="mono wide location">{location}</td>
            {#if !showsPast()}
              <td class="tabular wide space">
                {#if total !== null && free !== null}
                  <Meter used={total - free} max={total} isTight={pool.nearly_full} label={texts.used} />
                  {texts.free(size(free), size(total))}
                {:else}<span class="dim">{computeTexts.states.unknown}</span>{/if}
                {#if pool.nearly_full}· <strong class="nowrap warn">{texts.nearlyFull}</strong>{/if}
              </td>
            {/if}
            {#if mayAct('storage.edit')}
              <td class="act wide">
                {#if reachesAll() && pool.kind !== 'rbd'}<a
                    class="button small"
                    href="/storage{api.query({ host: row.host.id, pool: name })}"
                    aria-label={named(texts.contents, pool)}
                  >
                    {texts.contents}
                  </a>{/if}
                {#if isInFile(pool) && pool.kind !== 'qcow2'}<ActionButton
                    kind="small"
                    label={named(texts.grow, pool)}
                    onclick={() => (growing = pool)}
                  >
                    {texts.grow}
                  </ActionButton>{/if}
                {#if pool.kind !== 'rbd' && !(isInFile(pool) && pool.kind === 'qcow2')}<ActionButton
                    kind="small"
                    label={named(texts.disks, pool)}
                    onclick={() => (repairing = pool)}
                  >
                    {texts.disks}
                  </ActionButton>{/if}
                <ActionButton
                  kind="small"
                  label={named(computeTexts.remove, pool)}
                  onclick={() => remove(pool)}
                >
                  {computeTexts.remove}
                </ActionButton>
              </td>
            {/if}
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
  {#each row.pools as { name, missing } (name)}{#if missing !== null}<Missing
        lack={missing}
        about={name}
      />{/if}{/each}
  {#if virtualizationWarning(row) !== ''}<Remark>{virtualizationWarning(row)}</Remark>{/if}
  {#if lacking.length > 0}
    <details>
      <summary>{texts.lacks(lacking.map(({ name }) => name).join(', '))}</summary>
      {#each lacking as { name, missing } (name)}{#if missing !== null}<Missing
            lack={missing}
            about={name}
            tone="plain"
          />{/if}{/each}
    </details>
  {/if}
</Section>

{#if adding && poolForm.Component !== null}<poolForm.Component {row} onclose={() => (adding = false)} />{/if}
{#if adopting && adoptForm.Component !== null}<adoptForm.Component
    title="{texts.adoptPool}: {row.host.name}"
    host={row.host}
    onclose={() => (adopting = false)}
  />{/if}
{#if growing !== null && growForm.Component !== null}<growForm.Component
    pool={growing}
    host={row.host}
    onclose={() => (growing = null)}
  />{/if}
{#if repairing !== null && disksForm.Component !== null}<disksForm.Component
    pool={repairing}
    host={row.host}
    hasDisks={!isInFile(repairing)}
    onclose={() => (repairing = null)}
  />{/if}

<style>
  .location {
    width: 30%;
    overflow-wrap: anywhere;
  }

  .space {
    width: 40%;
  }

  .warn {
    color: var(--warn-text);
  }

  summary {
    width: fit-content;
    padding-block: 4px;
    color: var(--accent);
    cursor: pointer;
  }
</style>
