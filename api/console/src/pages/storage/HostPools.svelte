<!-- The pools of a host, and what it lacks to run servers. -->
<script lang="ts">
  import { words } from '../../words';
  import { may } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Section from '../../components/Section.svelte';
  import type { HostStorage } from '../compute/dto';
  import Missing from '../compute/Missing.svelte';
  import Remark from '../compute/Remark.svelte';
  import { size } from '../compute/units';
  import PoolForm from './PoolForm.svelte';

  const { row }: { row: HostStorage } = $props();

  const say = words.storage;
  const shared = words.compute;
  const abilities = $derived([...row.engines, ...row.stores]);
  const ready = $derived(abilities.filter(({ missing }) => missing === null).map(({ name }) => name));
  const lacking = $derived(abilities.filter(({ missing }) => missing !== null));
  let adding = $state(false);
</script>

<Section title={say.poolsOf(row.host.name)} about={[shared.servers(row.servers), ...(ready.length > 0 ? [say.has(ready.join(', '))] : [])].join(' · ')}>
  {#snippet actions()}
    {#if may('storage.edit')}
      <Act kind="small" label="{say.addPool}: {row.host.name}" refused={row.stores.length === 0 ? (row.missing?.what ?? null) : null} onclick={() => (adding = true)}>{say.addPool}</Act>
    {/if}
  {/snippet}
  {#if !row.active}<Remark tone="bad">{words.cluster.silent(row.host.name, 1)}</Remark>{/if}
  {#if row.missing !== null}<Missing lack={row.missing} about={say.cannotRun} />{/if}
  {#if row.pools.length > 0}
    <table class="rows" aria-label={say.poolsOf(row.host.name)}>
      <thead><tr><th>{shared.pool}</th><th>{say.kind}</th><th>{say.location}</th><th>{say.space}</th></tr></thead>
      <tbody>
        {#each row.pools as { name, kind, location, total_bytes: total, free_bytes: free } (name)}
          <tr>
            <th scope="row" class="first"><strong>{name}</strong></th>
            <td>{kind}</td>
            <td class="mono wide location">{location}</td>
            <td class="figures wide space">
              {#if total !== null && free !== null}
                <progress max={total} value={total - free} aria-label={say.used}></progress>
                {say.free(size(free), size(total))}
              {:else}<span class="dim">{shared.states.unknown}</span>{/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
  {#each row.pools as { name, missing } (name)}{#if missing !== null}<Missing lack={missing} about={name} />{/if}{/each}
  {#if row.virtualization_warning !== null}<Remark>{row.virtualization_warning}</Remark>{/if}
  {#if lacking.length > 0}
    <details>
      <summary>{say.lacks(lacking.map(({ name }) => name).join(', '))}</summary>
      {#each lacking as { name, missing } (name)}{#if missing !== null}<Missing lack={missing} about={name} tone="plain" />{/if}{/each}
    </details>
  {/if}
</Section>

{#if adding}<PoolForm {row} onclose={() => (adding = false)} />{/if}

<style>
  .location {
    width: 40%;
    overflow-wrap: anywhere;
  }

  .space {
    width: 32%;
  }

  progress {
    width: 96px;
    margin-inline-end: 8px;
  }

  summary {
    width: fit-content;
    padding-block: 4px;
    color: var(--accent);
    cursor: pointer;
  }
</style>
