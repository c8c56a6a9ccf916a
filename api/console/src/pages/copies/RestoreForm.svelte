<!--
  Makes a new server of a backup or a recovery point, or gives its own server that state again.
-->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { fullTime } from '../../lib/format';
  import { Sending } from '../../state/sending.svelte';
  import { isProvider } from '../../state/session.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import type { Point, Started } from '../compute/dto';
  import { ownNetworks } from '../compute/own-networks';
  import Remark from '../compute/Remark.svelte';
  import { given } from '../compute/fields';
  import { announceTask } from '../compute/writes';

  const { point, onclose }: { point: Point; onclose: () => void } = $props();

  const texts = words.guest;
  const computeTexts = words.compute;
  const sending = new Sending();
  const networks = ownNetworks();
  $effect(() => networks.follow());
  let name = $state(
    untrack(() => (point.vps_exists ? `${point.vps.name.slice(0, 22)}-restored` : point.vps.name)),
  );
  let address = $state('');
  let isolated = $state(false);
  let withTrunks = $state(false);
  let keepSettings = $state(false);
  let replaces = $state(false);

  async function send(): Promise<void> {
    const draft = replaces
      ? { replace: true }
      : {
          name: name.trim(),
          isolated,
          address: isolated ? undefined : given(address),
          ...(withTrunks && { with_trunks: true }),
          ...(keepSettings && { keep_settings: true }),
        };
    const started = await sending.run(() => api.write<Started>('POST', `/points/${point.id}/restore`, draft));
    if (started === null) return;
    announceTask(replaces ? point.vps.name : name.trim(), replaces ? 'rollback' : 'restore', started);
    onclose();
  }
</script>

<DialogForm
  title={computeTexts.named(computeTexts.restore, point.vps.name)}
  submit={replaces ? texts.replace : computeTexts.restore}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  {#if point.vps_exists}
    <Select label={texts.restoreAs} bind:value={replaces}>
      <option value={false}>{texts.asNew}</option>
      <option value={true}>{texts.inPlace(point.vps.name)}</option>
    </Select>
  {/if}
  {#if replaces}
    <Remark>{texts.replaceAbout(point.vps.name, fullTime(point.taken_at))}</Remark>
  {:else}
    <p>{texts.restoreAbout(fullTime(point.taken_at), point.host.name)}</p>
    <Field
      name="name"
      autocapitalize="off"
      label={computeTexts.name}
      hint={computeTexts.nameHint}
      {sending}
      bind:value={name}
    />
    {#if networks.ownsAny()}
      <Field
        name="address"
        label={computeTexts.address}
        hint="{texts.restoreAddress} {isProvider() ? '' : texts.onlyOwnNetworks}"
        disabled={isolated}
        {sending}
        bind:value={address}
      />
    {:else if !isolated}<p>{texts.restoredAddress}</p>{/if}
    <Checkbox label={texts.isolated} bind:checked={isolated} />
    {#if !isolated}<Checkbox label={computeTexts.withTrunks} bind:checked={withTrunks} />{/if}
    {#if isProvider() && !point.vps_exists}<Checkbox
        label={computeTexts.keepSettings}
        bind:checked={keepSettings}
      />{/if}
  {/if}
</DialogForm>
