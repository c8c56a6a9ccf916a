<!-- Shows and changes the response to toll fraud at one customer. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Polled } from '../../../state/polled.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Field from '../../../components/Field.svelte';
  import Loading from '../../../components/Loading.svelte';
  import RadioGroup from '../../../components/RadioGroup.svelte';
  import Section from '../../../components/Section.svelte';
  import { announceDone, mayAct } from '../../compute/writes';
  import type { TollFraudSettings } from './dto';
  import Home from './Home.svelte';

  const { customer }: { customer: string } = $props();

  const MODES = ['cluster', 'observe', 'stop-new', 'enforce', 'off'] as const;
  const texts = words.calls.tollFraud;
  const path = $derived(`/partitions/${customer}/tolls`);
  const chosen = new Polled<TollFraudSettings>(() => path, { idleMs: 60_000 });
  const sending = new Sending();
  let form = $state<{ mode: (typeof MODES)[number]; countries: string } | null>(null);
  $effect(() => chosen.follow());

  function edit({ mode, always_call: countries }: TollFraudSettings): void {
    sending.problem = null;
    form = { mode: mode ?? 'cluster', countries: countries.join(', ') };
  }

  async function save({ mode, countries }: NonNullable<typeof form>): Promise<void> {
    await api.write('PUT', path, {
      mode: mode === 'cluster' ? null : mode,
      always_call: countries.split(/[\s,]+/).filter(Boolean),
    });
    form = null;
    announceDone(texts.title, texts.saved);
  }
</script>

<Section title={texts.title}>
  {#snippet actions()}
    {@const now = chosen.value}
    {#if now !== null && mayAct('settings.edit')}<ActionButton kind="small" onclick={() => edit(now)}>
        {texts.change}
      </ActionButton>{/if}
  {/snippet}
  <Loading resource={chosen} />
  {#if chosen.value !== null}<Facts
      facts={[
        [texts.mode, texts.modes[chosen.value.mode ?? 'cluster'].name],
        [texts.always, chosen.value.always_call.join(', ') || null],
      ]}
    />{/if}
</Section>
<Home {customer} />

{#if form !== null}
  {@const typed = form}
  <DialogForm
    title={texts.title}
    submit={words.calls.retention.save}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={() => sending.run(() => save(typed))}
    onclose={() => (form = null)}
  >
    <RadioGroup
      options={MODES.map((value) => ({ value, ...texts.modes[value] }))}
      value={typed.mode}
      onchange={(mode) => (typed.mode = mode)}
    />
    <Field
      name="always_call"
      label={texts.always}
      hint={texts.alwaysHint}
      {sending}
      bind:value={typed.countries}
    />
  </DialogForm>
{/if}
