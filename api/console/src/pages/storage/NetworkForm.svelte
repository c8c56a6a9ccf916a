<!-- A new network. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import { sessions } from '../../state/session.svelte';
  import Check from '../../components/Check.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import Remark from '../compute/Remark.svelte';
  import { done, given } from '../compute/writes';
  import Services, { addressesIn } from './Services.svelte';

  const { onclose }: { onclose: () => void } = $props();

  const say = words.storage;
  const shared = words.compute;
  const sending = new Sending();
  const partitions = sessions.me?.partitions ?? [];
  const wish = $state({ name: '', range: '', bridge: '', gateway: '', partition: 'system', decoys: false, dns: '', nat: false });
  const canHaveNat = $derived(given(wish.bridge) === undefined);

  async function send(): Promise<void> {
    const body = { ...wish, name: wish.name.trim(), bridge: given(wish.bridge), gateway: given(wish.gateway), dns: addressesIn(wish.dns), nat: canHaveNat && wish.nat };
    if ((await sending.run(() => api.write('POST', '/networks', body))) === null) return;
    done(body.name, shared.added(body.name));
    onclose();
  }
</script>

<DialogForm title={say.addNetwork} submit={shared.add} busy={sending.busy} problem={sending.message} onsubmit={send} {onclose}>
  <Field name="name" placeholder="LAN" label={shared.name} {sending} bind:value={wish.name} />
  <Field name="range" placeholder="10.1.0.0/24" label={say.range} {sending} bind:value={wish.range} />
  <Field name="bridge" autocapitalize="off" label={say.bridge} hint={say.bridgeHint} {sending} bind:value={wish.bridge} />
  <Field name="gateway" label={say.gateway} hint={say.gatewayHint} {sending} bind:value={wish.gateway} />
  <Services {canHaveNat} {sending} bind:dns={wish.dns} bind:nat={wish.nat} />
  {#if partitions.length > 1}
    <Select label={shared.partition} bind:value={wish.partition}>{#each partitions as name (name)}<option>{name}</option>{/each}</Select>
  {/if}
  <Check label={say.decoysOn} bind:checked={wish.decoys} />
  {#if wish.decoys}<Remark>{say.decoysMore}</Remark>{/if}
</DialogForm>
