<!-- Whether toll fraud at one server would be stopped, and how its numbers are read. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Sending } from '../../../state/sending.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Field from '../../../components/Field.svelte';
  import Section from '../../../components/Section.svelte';
  import type { Server } from '../../compute/dto';
  import { announceDone, mayAct } from '../../compute/writes';

  const { server }: { server: Server } = $props();

  const texts = words.calls.dialling;
  const sending = new Sending();
  const tollFraud = $derived(server.tolls);
  const source = $derived(tollFraud.home_source === null ? '' : ` (${texts.sources[tollFraud.home_source]})`);
  let form = $state<{ country: string; prefixes: string } | null>(null);

  function edit(): void {
    sending.problem = null;
    const country = tollFraud.home_source === 'server' ? server.home_country : null;
    form = { country: country ?? '', prefixes: tollFraud.trunk_prefixes.join(', ') };
  }

  async function save({ country, prefixes }: NonNullable<typeof form>): Promise<void> {
    await api.write('PATCH', `/vps/${server.id}`, {
      home_country: country.trim(),
      trunk_prefixes: prefixes.split(/[\s,]+/).filter(Boolean),
    });
    form = null;
    announceDone(server.name, words.compute.saved(server.name));
  }
</script>

<Section title={words.calls.tollFraud.title}>
  {#snippet actions()}
    {#if mayAct('vps.edit')}<ActionButton kind="small" onclick={edit}>{texts.change}</ActionButton>{/if}
  {/snippet}
  <Facts
    facts={[
      [texts.state, tollFraud.gap === null ? texts.stopped : texts.gaps[tollFraud.gap]],
      [words.calls.home.title, server.home_country === null ? null : server.home_country + source],
      [texts.prefixes, [...tollFraud.trunk_prefixes, ...tollFraud.learned_prefixes].join(', ') || null],
      [texts.unreadable, tollFraud.unreadable_calls === 0 ? null : texts.atLeast(tollFraud.unreadable_calls)],
    ]}
  />
</Section>

{#if form !== null}
  {@const typed = form}
  <DialogForm
    title={texts.change}
    submit={words.compute.save}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={() => sending.run(() => save(typed))}
    onclose={() => (form = null)}
  >
    <Field
      name="home_country"
      label={words.calls.home.title}
      hint={texts.homeHint}
      {sending}
      bind:value={typed.country}
    />
    <Field
      name="trunk_prefixes"
      label={texts.prefixes}
      hint={texts.prefixesHint}
      {sending}
      bind:value={typed.prefixes}
    />
  </DialogForm>
{/if}
