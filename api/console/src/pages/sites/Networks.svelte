<!-- The networks of a source, each with the one that stands for it here. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { safeText } from '../../lib/text';
  import ActionButton from '../../components/ActionButton.svelte';
  import Section from '../../components/Section.svelte';
  import type { Site } from '../compute/dto';
  import EmptyState from '../compute/EmptyState.svelte';
  import Remark from '../compute/Remark.svelte';
  import { runAction, mayAct } from '../compute/writes';
  import type { OpenForm } from './open-form';
  import { unmapped } from './sites';

  const { site, openForm }: { site: Site; openForm: OpenForm } = $props();

  const texts = words.sites;
  const { named } = words.compute;
  const unmap = (network: string) =>
    runAction(site.name, texts.unmappedNow(safeText(network)), () =>
      api.write('DELETE', `/sites/${site.name}/networks/${encodeURIComponent(network)}`),
    );
</script>

<Section title={texts.networks}>
  {#snippet actions()}{#if mayAct('replication.edit')}<ActionButton
        kind="small"
        onclick={() => openForm({ form: 'map' })}
      >
        {texts.mapNetwork}
      </ActionButton>{/if}{/snippet}
  {#if unmapped(site).length > 0}<Remark>{texts.mapFirst(safeText(unmapped(site).join(', ')))}</Remark>{/if}
  {#if site.networks.length === 0}
    <EmptyState text={texts.noNetworks} help={texts.networksHelp} />
  {:else}
    <table class="rows" aria-label={texts.networks}>
      <thead>
        <tr>
          <th>{texts.atSource}</th><th>{texts.here}</th><th>
            <span class="unseen">{words.blocks.actions}</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {#each site.networks as mapping, index (index)}
          {@const name = safeText(mapping.network)}
          <tr>
            <th scope="row"><strong><bdi>{name}</bdi></strong></th>
            <td data-label={texts.here}>
              {#if mapping.to === null}<span class="warn">{texts.unmapped}</span>{:else}{mapping.to}{/if}
            </td>
            <td class="act wide">
              {#if mayAct('replication.edit')}
                <ActionButton
                  kind="small"
                  label={named(texts.map, name)}
                  onclick={() => openForm({ form: 'map', mapping })}
                >
                  {texts.map}
                </ActionButton>
                {#if mapping.to !== null}<ActionButton
                    kind="small"
                    label={named(texts.unmap, name)}
                    onclick={() => unmap(mapping.network)}
                  >
                    {texts.unmap}
                  </ActionButton>{/if}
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
