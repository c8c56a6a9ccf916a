<!-- How long calls are kept, in the cluster or for one customer. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Polled } from '../../../state/polled.svelte';
  import { questions } from '../../../state/questions.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Field from '../../../components/Field.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import { size, writeSize } from '../../compute/units';
  import { announceDone, mayAct } from '../../compute/writes';
  import type { Settings } from './dto';
  import { changeOf, erases, type Typed } from './retention';

  /** Without a customer it is the cluster's page. */
  const { customer }: { customer?: string } = $props();

  /** The form proposes the defaults of a new cluster while nothing is kept. */
  const DEFAULT_DAYS = { summary_days: 30, message_days: 7 };
  const texts = words.calls.retention;
  const title = words.titles.callRetention;
  const path = $derived(customer === undefined ? '/calls/settings' : `/partitions/${customer}/calls`);
  const settings = new Polled<Settings>(() => path, { idleMs: 60_000 });
  const sending = new Sending();
  let form = $state<{ before: Settings; typed: Typed } | null>(null);
  $effect(() => settings.follow());

  const kept = $derived(settings.value);

  function edit(before: Settings): void {
    const days = before.summary_days === 0 ? DEFAULT_DAYS : before;
    const typed = {
      summary_days: String(Math.min(days.summary_days, before.max_summary_days)),
      message_days: String(Math.min(days.message_days, before.max_message_days)),
      size_bytes: writeSize(before.size_bytes ?? 0),
    };
    sending.problem = null;
    form = { before, typed };
  }

  async function save(before: Settings, typed: Typed): Promise<void> {
    const change = changeOf(before, typed);
    const isErasure = erases(before, change);
    if (isErasure && !(await questions.ask(texts.erase))) return;
    const query = isErasure ? '?confirm=true' : '';
    if (Object.keys(change).length > 0) await api.write('PATCH', `${path}${query}`, change);
    form = null;
    announceDone(title, texts.saved);
  }
</script>

{#snippet actions()}
  {#if kept !== null && mayAct(customer === undefined ? 'settings.edit' : 'vps.edit')}
    <ActionButton
      kind={customer === undefined ? 'main' : 'small'}
      refused={kept.max_summary_days === 0 ? texts.offInCluster : null}
      onclick={() => edit(kept)}
    >
      {kept.summary_days === 0 ? texts.turnOn : texts.change}
    </ActionButton>
  {/if}
{/snippet}
{#snippet facts()}
  <Loading resource={settings} />
  {#if kept !== null}<Facts
      facts={[
        [words.titles.calls, texts.days(kept.summary_days)],
        [words.calls.messages, texts.days(kept.message_days)],
        [texts.size, kept.size_bytes === null ? null : size(kept.size_bytes)],
      ]}
    />{/if}
{/snippet}

{#if customer === undefined}
  <PageHeader {title}>{@render actions()}</PageHeader>
  <p class="intro">{texts.intro} {words.calls.blanked}</p>
  {@render facts()}
{:else}
  <Section {title} {actions}>{@render facts()}</Section>
{/if}

{#if form !== null}
  {@const { before, typed } = form}
  <DialogForm
    {title}
    submit={texts.save}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={() => sending.run(() => save(before, typed))}
    onclose={() => (form = null)}
  >
    <Field
      name="summary_days"
      inputmode="numeric"
      label={texts.summaryDays}
      hint={texts.summaryHint(before.max_summary_days)}
      {sending}
      bind:value={typed.summary_days}
    />
    <Field
      name="message_days"
      inputmode="numeric"
      label={texts.messageDays}
      hint={texts.messageHint(before.max_message_days)}
      {sending}
      bind:value={typed.message_days}
    />
    {#if before.size_bytes !== null}<Field
        name="size_bytes"
        label={texts.size}
        hint={texts.sizeHint}
        {sending}
        bind:value={typed.size_bytes}
      />{/if}
  </DialogForm>
{/if}
