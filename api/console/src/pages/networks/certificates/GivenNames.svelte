<!-- The names for which a customer may get certificates. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Polled } from '../../../state/polled.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import LinesField from '../../../components/LinesField.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import { announceDone, mayAct } from '../../compute/writes';
  import type { Names } from './dto';

  const { customer }: { customer: string } = $props();

  const texts = words.certificates;
  const path = $derived(`/partitions/${customer}/certificate-names`);
  const given = new Polled<Names>(() => path, { idleMs: 60_000 });
  const sending = new Sending();
  let typed = $state<string | null>(null);
  $effect(() => given.follow());

  async function save(): Promise<void> {
    await api.write('PUT', path, { names: typed?.match(/[^\s,]+/g) ?? [] });
    typed = null;
    announceDone(texts.given, texts.saved);
  }
</script>

<Section title={texts.given}>
  {#snippet actions()}
    {#if given.value !== null && mayAct('settings.edit')}
      {@const { names } = given.value}
      <ActionButton kind="small" onclick={() => (typed = names.join('\n'))}>{texts.give}</ActionButton>
    {/if}
  {/snippet}
  <Loading resource={given} />
  {#if given.value !== null}<p>{given.value.names.join(', ') || texts.noneGiven}</p>{/if}
</Section>

{#if typed !== null}
  <DialogForm
    title={texts.given}
    submit={texts.save}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={() => sending.run(save)}
    onclose={() => (typed = null)}
  >
    <LinesField
      name="names"
      rows={4}
      label={texts.names}
      hint={texts.namesHint}
      {sending}
      bind:value={typed}
    />
  </DialogForm>
{/if}
