<!-- The images from which containers are made, and the customers to which each is offered. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../../words';
  import { getAll } from '../../../lib/all';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { Polled } from '../../../state/polled.svelte';
  import { questions } from '../../../state/questions.svelte';
  import { may } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Loading from '../../../components/Loading.svelte';
  import type { HostStorage, Image } from '../../compute/dto';
  import EmptyState from '../../compute/EmptyState.svelte';
  import { size } from '../../compute/units';
  import { runAction, mayAct } from '../../compute/writes';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';

  const texts = words.storage;
  const computeTexts = words.compute;
  const images = new Polled<Image[]>(() => '/images', { fetch: getAll });
  const storage = new Polled<Page<HostStorage>>(() => (may('host.read') ? '/storage' : null));
  $effect(() => storage.follow());
  $effect(() => images.follow());
  /** The image whose offer is being changed, or `new` while one is being added. */
  let open = $state.raw<Image | 'new' | null>(null);
  const mayEdit = $derived(may('storage.edit'));

  async function remove({ name }: Image): Promise<void> {
    if (
      !(await questions.ask({
        title: computeTexts.named(computeTexts.remove, name),
        text: texts.removeImageHelp,
        yes: computeTexts.remove,
      }))
    )
      return;
    await runAction(name, computeTexts.removed(name), () => api.write('DELETE', `/images/${name}`));
  }

  const form = new Lazy(() => import('./ImageForm.svelte'));
  $effect(() => {
    if (open !== null) void form.load();
  });
</script>

<PageHeader title={words.titles.images}>
  {#if mayAct('storage.edit')}<ActionButton kind="main" onclick={() => (open = 'new')}>
      <Plus size={16} strokeWidth={1.75} />{texts.addImage}
    </ActionButton>{/if}
</PageHeader>

<div class="list">
  <Loading resource={images} />
  {#if images.value?.length === 0}
    <EmptyState text={texts.noImages} help={mayEdit ? texts.noImagesHelp : ''} />
  {:else if images.value !== null}
    {@const hasPlaces = images.value.some(({ places }) => places.length > 0)}
    <table class="rows" aria-label={texts.images}>
      <thead>
        <tr>
          <th>{texts.image}</th><th>{texts.size}</th>{#if hasPlaces}<th>
              {texts.unpackedOn}
            </th>{/if}{#if mayEdit}<th>{texts.offeredTo}</th><th>
              <span class="unseen">{words.blocks.actions}</span>
            </th>{/if}
        </tr>
      </thead>
      <tbody>
        {#each images.value as image (image.id)}
          <tr>
            <th scope="row" class="wide">
              <strong>{image.name}</strong>
              <div class="dim small"><bdi>{safeText(image.source ?? '')}</bdi></div>
            </th>
            <td class="tabular nowrap" data-label={texts.size}>{size(image.size_bytes)}</td>
            {#if hasPlaces}<td data-label={texts.unpackedOn}>
                {image.places.map(({ host, pool }) => `${host.name} (${pool})`).join(', ')}
              </td>{/if}
            {#if mayEdit}
              <td data-label={texts.offeredTo}>
                {image.offered_to_all ? texts.allCustomers : image.offered_to.join(', ') || texts.onlySystem}
              </td>
              <td class="act wide">
                {#if mayAct('storage.edit')}
                  <ActionButton kind="small" label={texts.offerOf(image.name)} onclick={() => (open = image)}>
                    {texts.offer}
                  </ActionButton>
                  <ActionButton
                    kind="small"
                    label={computeTexts.named(computeTexts.remove, image.name)}
                    onclick={() => remove(image)}
                  >
                    {computeTexts.remove}
                  </ActionButton>
                {/if}
              </td>
            {/if}
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</div>

{#if open !== null && form.Component !== null}<form.Component
    image={open === 'new' ? null : open}
    hosts={storage.value?.items ?? []}
    onclose={() => (open = null)}
  />{/if}

<style>
  .list {
    padding-top: 12px;
  }

  bdi {
    overflow-wrap: anywhere;
  }
</style>
