<!-- A new image, or the customers to which an existing image is offered. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { Page } from '../../../lib/dto';
  import { Polled } from '../../../state/polled.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import { may, sessions } from '../../../state/session.svelte';
  import Checkbox from '../../../components/Checkbox.svelte';
  import CheckboxGroup from '../../../components/CheckboxGroup.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Select from '../../../components/Select.svelte';
  import type { HostStorage, Image, Started, Server } from '../../compute/dto';
  import { given } from '../../compute/fields';
  import { announceTask, announceDone } from '../../compute/writes';

  const {
    image,
    hosts,
    onclose,
  }: { image: Image | null; hosts: readonly HostStorage[]; onclose: () => void } = $props();

  const texts = words.storage;
  const computeTexts = words.compute;
  const sending = new Sending();
  const draft = $state(
    untrack(() => ({
      name: '',
      source: '',
      server: '',
      host: '',
      pool: '',
      toAll: image?.offered_to_all ?? false,
      to: image?.offered_to ?? [],
    })),
  );
  const customers = untrack(() =>
    [...new Set([...(sessions.me?.partitions ?? []), ...draft.to])].filter((name) => name !== 'system'),
  );
  const servers = new Polled<Page<Pick<Server, 'name'>>>(() =>
    image === null && may('vps.enter') ? '/vps-names' : null,
  );
  $effect(() => servers.follow());
  // An ISO goes into a pool of virtual machines, and any other image into one of containers.
  const poolsOf = ({ pools }: HostStorage) =>
    pools.filter(({ kind }) => (kind === 'qcow2') === /\.iso$/i.test(draft.source.trim()));
  const pools = $derived(hosts.filter(({ host }) => host.name === draft.host).flatMap(poolsOf));

  async function write(): Promise<void> {
    const offer = draft.toAll ? { offered_to_all: true } : { offered_to_all: false, offered_to: draft.to };
    if (image !== null) {
      const { name } = image;
      await api.write('PATCH', `/images/${name}`, offer);
      return announceDone(name, computeTexts.saved(name));
    }
    const body = {
      name: draft.name.trim(),
      ...(draft.server !== ''
        ? { from_server: draft.server }
        : {
            source: draft.source.trim(),
            host: given(draft.host),
            pool: pools.find(({ name }) => name === draft.pool)?.name,
          }),
      ...offer,
    };
    announceTask(body.name, 'add_image', await api.write<Started>('POST', '/images', body));
  }

  async function send(): Promise<void> {
    if ((await sending.run(write)) !== null) onclose();
  }
</script>

<DialogForm
  title={image === null ? texts.addImage : texts.offerOf(image.name)}
  submit={image === null ? computeTexts.add : computeTexts.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  {#if image === null}
    <Field
      name="name"
      autocapitalize="off"
      label={computeTexts.name}
      hint={computeTexts.nameHint}
      {sending}
      bind:value={draft.name}
    />
    {#if servers.value?.items.length}
      <Select label={texts.madeFrom} hint={draft.server && texts.fromServerHint} bind:value={draft.server}>
        <option value="">{texts.fromFile}</option>
        {#each servers.value.items as { name } (name)}<option>{name}</option>{/each}
      </Select>
    {/if}
  {/if}
  {#if image === null && draft.server === ''}
    <Field
      name="source"
      autocapitalize="off"
      label={texts.source}
      hint={texts.sourceHint}
      {sending}
      bind:value={draft.source}
    />
    {#if hosts.length > 1}
      <Select label={computeTexts.host} hint={texts.sourceHost} bind:value={draft.host}>
        <option value="">{texts.thisHost}</option>
        {#each hosts.filter((row) => poolsOf(row).length > 0) as { host } (host.id)}
          <option>{host.name}</option>
        {/each}
      </Select>
    {/if}
    {#if pools.length > 1}
      <Select label={computeTexts.pool} bind:value={draft.pool}>
        <option value="">{texts.automatic}</option>
        {#each pools as { name } (name)}<option>{name}</option>{/each}
      </Select>
    {/if}
  {/if}
  <Checkbox label={texts.offerToAll} bind:checked={draft.toAll} />
  {#if !draft.toAll && customers.length > 0}<CheckboxGroup
      legend={texts.offeredTo}
      hint={texts.offerHint}
      names={customers}
      bind:chosen={draft.to}
    />{/if}
</DialogForm>
