<!-- The networks of a source, each with the one that stands for it here. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { visible } from '../../lib/text';
  import Act from '../../components/Act.svelte';
  import Section from '../../components/Section.svelte';
  import type { Site } from '../compute/dto';
  import Nothing from '../compute/Nothing.svelte';
  import Remark from '../compute/Remark.svelte';
  import { act, mayAct } from '../compute/writes';
  import type { Ask } from './asked';
  import { unmapped } from './sites';

  const { site, ask }: { site: Site; ask: Ask } = $props();

  const say = words.sites;
  const { named } = words.compute;
  const unmap = (network: string) =>
    act(site.name, say.unmappedNow(visible(network)), () =>
      api.write('DELETE', `/sites/${site.name}/networks/${encodeURIComponent(network)}`),
    );
</script>

<Section title={say.networks}>
  {#snippet actions()}{#if mayAct('replication.edit')}<Act kind="small" onclick={() => ask({ form: 'map' })}>
        {say.mapNetwork}
      </Act>{/if}{/snippet}
  {#if unmapped(site).length > 0}<Remark>{say.mapFirst(visible(unmapped(site).join(', ')))}</Remark>{/if}
  {#if site.networks.length === 0}
    <Nothing text={say.noNetworks} more={say.networksMore} />
  {:else}
    <table class="rows" aria-label={say.networks}>
      <thead>
        <tr>
          <th>{say.atSource}</th><th>{say.here}</th><th>
            <span class="unseen">{words.blocks.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each site.networks as mapping, place (place)}
          {@const name = visible(mapping.network)}
          <tr>
            <th scope="row"><strong><bdi>{name}</bdi></strong></th>
            <td data-label={say.here}>
              {#if mapping.to === null}<span class="warn">{say.unmapped}</span>{:else}{mapping.to}{/if}
            </td>
            <td class="act wide">
              {#if mayAct('replication.edit')}
                <Act kind="small" label={named(say.map, name)} onclick={() => ask({ form: 'map', mapping })}>
                  {say.map}
                </Act>
                {#if mapping.to !== null}<Act
                    kind="small"
                    label={named(say.unmap, name)}
                    onclick={() => unmap(mapping.network)}
                  >
                    {say.unmap}
                  </Act>{/if}
              {/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</Section>

<style>
  .warn {
    color: var(--warn-text);
  }
</style>
