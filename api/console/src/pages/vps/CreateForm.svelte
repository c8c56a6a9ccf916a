<!-- A new server, from a template or an image. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Page } from '../../lib/dto';
  import { Polled } from '../../state/polled.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { may, sessions } from '../../state/session.svelte';
  import Check from '../../components/Check.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import Card from '../compute/Card.svelte';
  import type { HostStorage, Started, Templates } from '../compute/dto';
  import Missing from '../compute/Missing.svelte';
  import { began, bytes, given, refuse } from '../compute/writes';
  import { readCpus } from './cpus';

  const { onclose }: { onclose: () => void } = $props();

  const IMAGE = 'image';
  const say = words.vps;
  const shared = words.compute;
  const sending = new Sending();
  const templates = new Polled<Templates>(() => '/templates');
  const storage = new Polled<Page<HostStorage>>(() => (may('host.read') ? '/storage' : null));
  $effect(() => templates.follow());
  $effect(() => storage.follow());

  const partitions = sessions.me?.partitions ?? [];
  const wish = $state({ name: '', source: 'lxc busybox', image: '', password: '', memory: '512M', cpus: '', host: '', network: '', address: '', start: true, emulate: false });
  let partition = $state(partitions.includes('system') ? 'system' : (partitions[0] ?? ''));

  const template = $derived(templates.value?.items.find(({ engine, name }) => `${engine} ${name}` === wish.source));
  const isImage = $derived(wish.source === IMAGE);
  const kind = $derived(wish.source.startsWith('qemu ') ? 'qemu' : 'lxc');
  const lack = $derived(storage.value?.items.find(({ host }) => host.name === wish.host)?.missing ?? templates.value?.missing ?? template?.missing);

  function request() {
    const [engine, name] = wish.source.split(' ');
    return {
      name: wish.name.trim(),
      ...(isImage ? { image: wish.image.trim() } : { template: name, engine }),
      root_password: wish.password || undefined,
      memory_bytes: bytes('memory', wish.memory),
      // An older cluster refuses this member, even as 0.
      cpus: (readCpus(wish.cpus, kind) ?? refuse('cpus', say.notCpus[kind](wish.cpus))) || undefined,
      partition: given(partition),
      host: given(wish.host),
      network: given(wish.network),
      address: given(wish.address),
      allow_emulation: engine === 'qemu' && wish.emulate,
      start: wish.start,
    };
  }

  async function send(): Promise<void> {
    const started = await sending.run(() => api.write<Started>('POST', '/vps', request()));
    if (started === null) return;
    began(wish.name.trim(), 'create', started);
    onclose();
  }
</script>

<DialogForm title={say.add} submit={say.create} busy={sending.busy} problem={sending.message} onsubmit={send} {onclose}>
  <Field name="name" autocapitalize="off" label={shared.name} hint={shared.nameHint} {sending} bind:value={wish.name} />
  <Select label={shared.template} hint={template?.about ?? ''} bind:value={wish.source}>
    {#each templates.value?.items ?? [] as { name, engine } (`${engine} ${name}`)}<option value="{engine} {name}">{name} ({engine})</option>{/each}
    {#if may('storage.edit')}<option value={IMAGE}>{say.ownImage}</option>{/if}
  </Select>
  {#if isImage}<Field name="image" label={say.image} hint={say.imageHint} {sending} bind:value={wish.image} />{/if}
  {#if template?.engine === 'qemu'}<Check label={say.emulate} bind:checked={wish.emulate} />
  {:else}<Field name="root_password" type="password" autocomplete="new-password" label={say.password} hint={isImage ? say.passwordNeeded : say.passwordHint} {sending} bind:value={wish.password} />{/if}
  <Field name="memory" label={shared.memory} hint={shared.sizeHint} {sending} bind:value={wish.memory} />
  <Field name="cpus" inputmode="decimal" label={say.cpus} hint={say.cpusHint[kind]} {sending} bind:value={wish.cpus} />
  {#if partitions.length > 1}
    <Select label={shared.partition} bind:value={partition}>{#each partitions as name (name)}<option>{name}</option>{/each}</Select>
  {/if}
  {#if may('host.read')}
    <Select label={shared.host} bind:value={wish.host}>
      <option value="">{say.anyHost}</option>
      {#each storage.value?.items ?? [] as { host } (host.id)}<option>{host.name}</option>{/each}
    </Select>
  {/if}
  <Card {partition} {sending} bind:network={wish.network} bind:address={wish.address} />
  <Check label={say.startNow} bind:checked={wish.start} />
  {#if lack}<Missing {lack} about={say.notReady} />{/if}
</DialogForm>
