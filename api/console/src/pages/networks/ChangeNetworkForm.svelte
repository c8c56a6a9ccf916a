<!--
  Changes a network: how its addresses follow, its fence, name servers, NAT, given addresses and
  neighbours.
-->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import { isProvider, sessions } from '../../state/session.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import type { Network } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { announceDone } from '../compute/writes';
  import HookField from '../servers/storage/HookField.svelte';
  import { changedPolicy, policyOf, customersOtherThan } from '../servers/storage/policy';
  import PolicyFields from '../servers/storage/PolicyFields.svelte';
  import Services, { addressesIn } from '../servers/storage/Services.svelte';

  const { network, onclose }: { network: Network; onclose: () => void } = $props();

  const texts = words.storage;
  const computeTexts = words.compute;
  const sending = new Sending();
  const {
    name,
    partition: customer,
    own,
    dns,
    nat,
    routed,
    span,
    fence,
    on_move: hook,
    ...original
  } = untrack(() => network);
  const draft = $state({ dns: dns.join(', '), nat, span, hook: hook ?? '', byGateway: fence === 'gateway' });
  const draftFence = $derived(draft.byGateway ? 'gateway' : 'majority');
  let policy = $state(policyOf(original));
  const otherCustomers = customersOtherThan(customer, [
    ...(sessions.me?.partitions ?? []),
    ...original.open_to,
  ]);

  async function send(): Promise<void> {
    const body = {
      dns: addressesIn(draft.dns),
      nat: draft.nat,
      ...(draft.span !== span && { span: draft.span }),
      ...(draft.hook.trim() !== (hook ?? '') && { on_move: draft.hook.trim() }),
      ...(draftFence !== fence && { fence: draftFence }),
      ...changedPolicy(policyOf(original), policy),
    };
    if ((await sending.run(() => api.write('PATCH', `/networks/${encodeURIComponent(name)}`, body))) === null)
      return;
    announceDone(name, computeTexts.saved(name));
    onclose();
  }
</script>

<DialogForm
  title={computeTexts.named(computeTexts.edit, name)}
  submit={computeTexts.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  {#if !routed && isProvider()}
    <Checkbox label={own === false ? texts.switchOn : texts.tunnelsOn} bind:checked={draft.span} />
    {#if span && !draft.span}
      <Remark>{texts.spanOffHelp} {own === false ? '' : texts.tunnelsOffHelp}</Remark>
    {:else if draft.span && own !== false}
      <Remark tone="plain">{texts.tunnelsHelp}</Remark>
    {/if}
  {/if}
  {#if original.single_gateway && isProvider()}
    <Checkbox label={texts.fenceOn} bind:checked={draft.byGateway} />
    <Remark tone="plain">{texts.fenceHelp[draftFence]}</Remark>
  {/if}
  {#if (routed || own !== true || hook !== null) && isProvider()}
    <HookField isRouted={routed} {sending} bind:value={draft.hook} />
  {/if}
  <Services canHaveNat={own !== false && !routed} {sending} bind:dns={draft.dns} bind:nat={draft.nat} />
  <PolicyFields {otherCustomers} isShared={customer === 'system'} {sending} bind:policy />
</DialogForm>
