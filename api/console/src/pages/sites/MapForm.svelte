<!-- Chooses the network of this cluster that stands for a network of a source. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import { getAll } from '../../lib/all';
  import * as api from '../../lib/api';
  import { safeText } from '../../lib/text';
  import { Polled } from '../../state/polled.svelte';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Loading from '../../components/Loading.svelte';
  import Select from '../../components/Select.svelte';
  import type { Network, Site } from '../compute/dto';
  import { given, refuse } from '../compute/fields';
  import Remark from '../compute/Remark.svelte';
  import { announceDone } from '../compute/writes';

  /** Without `mapping`, the user types the name that the network has at the source. */
  const {
    site,
    mapping,
    onclose,
  }: { site: Site; mapping?: Site['networks'][number] | undefined; onclose: () => void } = $props();

  const texts = words.sites;
  const sending = new Sending();
  const allNetworks = new Polled<Network[]>(() => '/networks', { fetch: getAll });
  $effect(() => allNetworks.follow());

  const draft = $state(untrack(() => ({ network: mapping?.network ?? '', to: mapping?.to ?? '' })));
  const offered = $derived(
    (allNetworks.value ?? []).filter(
      ({ partition: customer }) => customer === site.partition || customer === 'system',
    ),
  );
  $effect(() => {
    if (draft.to === '')
      draft.to =
        (offered.find(({ name }) => name.toLowerCase() === mapping?.network) ?? offered[0])?.name ?? '';
  });

  async function send(): Promise<void> {
    const path = () =>
      `/sites/${site.name}/networks/${encodeURIComponent(given(draft.network) ?? refuse('network', texts.networkMissing))}`;
    if ((await sending.run(() => api.write('PUT', path(), { to: draft.to }))) === null) return;
    announceDone(site.name, texts.mapped(safeText(draft.network.trim()), draft.to));
    onclose();
  }
</script>

<DialogForm
  title={texts.mapNetwork}
  submit={texts.map}
  refused={offered.length === 0 ? texts.noOwnNetwork : null}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Field
    name="network"
    autocapitalize="off"
    placeholder="LAN"
    disabled={mapping !== undefined}
    label={texts.theirNetwork}
    {sending}
    bind:value={draft.network}
  />
  <Loading resource={allNetworks} />
  {#if offered.length > 0}
    <Select label={texts.ownNetwork} hint={texts.networksHelp} bind:value={draft.to}>
      {#each offered as { name, range } (name)}<option value={name}>{name} - {range}</option>{/each}
    </Select>
  {:else if allNetworks.value !== null}
    <Remark>{texts.noOwnNetwork} <a href="/networks">{words.titles.networks}</a></Remark>
  {/if}
</DialogForm>
