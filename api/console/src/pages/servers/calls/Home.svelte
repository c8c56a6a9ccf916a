<!-- The home country of the cluster or of one customer. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Polled } from '../../../state/polled.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Field from '../../../components/Field.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import { announceDone, mayAct } from '../../compute/writes';
  import type { Home } from './dto';

  /** Without `customer`, it is the cluster's home country. */
  const { customer }: { customer?: string } = $props();

  const texts = words.calls.home;
  const path = $derived(customer === undefined ? '/calls/home' : `/partitions/${customer}/home`);
  const home = new Polled<Home>(() => path, { idleMs: 60_000 });
  const sending = new Sending();
  let form = $state<{ country: string } | null>(null);
  $effect(() => home.follow());

  function edit({ country }: Home): void {
    sending.problem = null;
    form = { country: country ?? '' };
  }

  async function save(country: string): Promise<void> {
    await api.write('PUT', path, { country: country.trim() });
    form = null;
    announceDone(texts.title, words.calls.tollFraud.saved);
  }
</script>

<Section title={texts.title}>
  {#snippet actions()}
    {@const now = home.value}
    {#if now !== null && mayAct('settings.edit')}<ActionButton kind="small" onclick={() => edit(now)}>
        {texts.change}
      </ActionButton>{/if}
  {/snippet}
  <Loading resource={home} />
  {#if home.value !== null}<p>
      {home.value.country === null ? texts.none : texts.is(home.value.country)}
    </p>{/if}
</Section>

{#if form !== null}
  {@const typed = form}
  <DialogForm
    title={texts.title}
    submit={words.calls.retention.save}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={() => sending.run(() => save(typed.country))}
    onclose={() => (form = null)}
  >
    <Field name="country" label={texts.title} hint={texts.hint} {sending} bind:value={typed.country} />
  </DialogForm>
{/if}
