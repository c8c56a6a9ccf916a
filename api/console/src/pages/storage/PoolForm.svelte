<!-- A new pool on a host. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import type { HostStorage, Started } from '../compute/dto';
  import Missing from '../compute/Missing.svelte';
  import { bytes, given } from '../compute/fields';
  import { began } from '../compute/writes';

  const { row, onclose }: { row: HostStorage; onclose: () => void } = $props();

  const say = words.storage;
  const shared = words.compute;
  const sending = new Sending();
  const wish = $state({ name: '', kind: 'btrfs', site: 'usual', size: '8G', path: '' });
  const lack = $derived(row.stores.find(({ name }) => name === wish.kind)?.missing);

  function request() {
    const site = wish.site === 'loop' ? { loop_bytes: bytes('loop', wish.size) } : wish.site === 'existing' ? { path: wish.path.trim() } : {};
    return { host: row.host.id, name: given(wish.name), kind: wish.kind, ...site };
  }

  async function send(): Promise<void> {
    const started = await sending.run(() => api.write<Started>('POST', '/storage/pools', request()));
    if (started === null) return;
    began(given(wish.name) ?? wish.kind, 'make_pool', started);
    onclose();
  }
</script>

<DialogForm title="{say.addPool}: {row.host.name}" submit={shared.add} busy={sending.busy} problem={sending.message} onsubmit={send} {onclose}>
  <Select label={say.kind} hint={say.kindHint} bind:value={wish.kind}>{#each row.stores as { name } (name)}<option>{name}</option>{/each}</Select>
  {#if lack}<Missing {lack} about={wish.kind} />{/if}
  <Field name="name" autocapitalize="off" placeholder={wish.kind} label={shared.name} {sending} bind:value={wish.name} />
  <Select label={say.location} bind:value={wish.site}>{#each Object.entries(say.sites) as [site, text] (site)}<option value={site}>{text}</option>{/each}</Select>
  {#if wish.site === 'loop'}<Field name="loop" label={say.size} hint={shared.sizeHint} {sending} bind:value={wish.size} />{/if}
  {#if wish.site === 'existing'}<Field name="path" autocapitalize="off" label={say.path} hint={say.pathHint} {sending} bind:value={wish.path} />{/if}
</DialogForm>
