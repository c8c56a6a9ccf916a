<!-- A new network. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import { isProvider, sessions } from '../../state/session.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import Remark from '../compute/Remark.svelte';
  import { given, whole } from '../compute/fields';
  import { announceDone } from '../compute/writes';
  import HookField from '../servers/storage/HookField.svelte';
  import { changedPolicy, policyOf, customersOtherThan } from '../servers/storage/policy';
  import PolicyFields from '../servers/storage/PolicyFields.svelte';
  import Services, { addressesIn } from '../servers/storage/Services.svelte';

  /** `proposal` is a network that a server of another cluster had. */
  const {
    proposal,
    onclose,
  }: { proposal?: { name: string; range: string; gateway: string | null }; onclose: () => void } = $props();

  const texts = words.storage;
  const computeTexts = words.compute;
  const sending = new Sending();
  const customers = sessions.me?.partitions ?? [];
  const draft = $state(
    untrack(() => ({
      name: proposal?.name ?? '',
      range: proposal?.range ?? '',
      bridge: '',
      vlan: '',
      gateway: proposal?.gateway ?? '',
      partition: 'system',
      decoys: false,
      dns: '',
      nat: false,
      routed: false,
      on_move: '',
    })),
  );
  let policy = $state(policyOf(null));
  /**
   * The hosts then create the bridge. Only such a bridge can have NAT, and only an existing one can
   * have VLANs.
   */
  const hasNoBridge = $derived(draft.routed || given(draft.bridge) === undefined);
  /** Tunnels join the hosts, and no address has to move at a provider. */
  const isTunnelled = $derived(hasNoBridge && !draft.routed);
  const otherCustomers = $derived(customersOtherThan(draft.partition, customers));

  function request() {
    return {
      ...draft,
      name: draft.name.trim(),
      on_move: isTunnelled ? undefined : given(draft.on_move),
      bridge: hasNoBridge ? undefined : given(draft.bridge),
      vlan: hasNoBridge || given(draft.vlan) === undefined ? undefined : whole('vlan', draft.vlan, 1, 4094),
      gateway: draft.routed ? undefined : given(draft.gateway),
      dns: addressesIn(draft.dns),
      nat: isTunnelled && draft.nat,
      ...changedPolicy(policyOf(null), {
        ...policy,
        offered_to: draft.partition === 'system' ? policy.offered_to : [],
        open_to: policy.open_to.filter((name) => otherCustomers.includes(name)),
      }),
    };
  }

  async function send(): Promise<void> {
    const name = draft.name.trim();
    if ((await sending.run(() => api.write('POST', '/networks', request()))) === null) return;
    announceDone(name, computeTexts.added(name));
    onclose();
  }
</script>

<DialogForm
  title={texts.addNetwork}
  submit={computeTexts.add}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <Field name="name" placeholder="LAN" label={computeTexts.name} {sending} bind:value={draft.name} />
  <Field
    name="range"
    placeholder="10.1.0.0/24"
    label={texts.range}
    hint={texts.rangeHint}
    {sending}
    bind:value={draft.range}
  />
  {#if isProvider()}<Checkbox label={texts.routedOn} bind:checked={draft.routed} />{/if}
  {#if !draft.routed}
    <Field
      name="bridge"
      autocapitalize="off"
      label={texts.bridge}
      hint={texts.bridgeHint}
      {sending}
      bind:value={draft.bridge}
    />
    {#if isTunnelled}<Remark tone="plain">{texts.tunnelsHelp}</Remark>{/if}
    {#if !hasNoBridge}<Field
        name="vlan"
        inputmode="numeric"
        label="VLAN"
        hint={texts.vlanHint}
        {sending}
        bind:value={draft.vlan}
      />{/if}
    <Field
      name="gateway"
      label={texts.gateway}
      hint={hasNoBridge ? texts.gatewayHint : `${texts.outerGatewayHint} ${texts.gatewayHint}`}
      {sending}
      bind:value={draft.gateway}
    />
  {/if}
  {#if !isTunnelled && isProvider()}<HookField
      isRouted={draft.routed}
      {sending}
      bind:value={draft.on_move}
    />{/if}
  <Services canHaveNat={isTunnelled} {sending} bind:dns={draft.dns} bind:nat={draft.nat} />
  {#if customers.length > 1}
    <Select label={computeTexts.customer} bind:value={draft.partition}>
      {#each customers as name (name)}<option>{name}</option>{/each}
    </Select>
  {/if}
  <PolicyFields {otherCustomers} isShared={draft.partition === 'system'} {sending} bind:policy />
  <Checkbox label={texts.decoysOn} bind:checked={draft.decoys} />
  {#if draft.decoys}<Remark>{texts.decoysHelp}</Remark>{/if}
</DialogForm>
