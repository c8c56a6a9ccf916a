<!-- How long audit records are kept. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { questions } from '../../state/questions.svelte';
  import { Resource } from '../../state/resource.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Loading from '../../components/Loading.svelte';

  const { onchange }: { onchange: () => void } = $props();

  const texts = words.audit;
  const PATH = '/audit/retention';
  const FEWEST_DAYS = 90;
  const kept = new Resource<components['schemas']['AuditRetention']>(() => PATH);
  const OLD = '/audit/old-events';
  const old = new Resource<components['schemas']['OldEvents']>(() => OLD);
  const sending = new Sending();
  let editing = $state(false);
  let text = $state('');

  $effect(() => kept.follow());
  $effect(() => {
    if (may('audit.edit')) return old.follow();
  });

  async function expireOld(): Promise<void> {
    if (!(await questions.ask(texts.expireOld))) return;
    await api.write('DELETE', OLD);
    onchange();
    await old.load();
  }

  function edit(): void {
    text = String(kept.value?.days ?? '');
    sending.problem = null;
    editing = true;
  }

  async function save(): Promise<void> {
    const days = text.trim() === '' ? null : Number(text);
    if (days !== null && !(Number.isInteger(days) && days >= FEWEST_DAYS))
      return sending.refuse('days', texts.daysWrong(text));
    if ((await sending.run(() => api.write('PUT', PATH, { days }))) === null) return;
    editing = false;
    onchange();
    await kept.load();
  }
</script>

<Loading resource={kept} />
{#if kept.value !== null}
  <p>
    <span class="dim">{kept.value.days === null ? texts.keptAlways : texts.kept(kept.value.days)}</span>
    {#if may('audit.edit')}<ActionButton kind="small" onclick={edit}>{texts.retention}</ActionButton>{/if}
    {#if old.value?.expire === false}<ActionButton kind="small" onclick={expireOld}>
        {texts.expireOld.title}
      </ActionButton>{/if}
  </p>
{/if}

{#if editing}
  <DialogForm
    title={texts.retention}
    submit={words.access.save}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={save}
    onclose={() => (editing = false)}
  >
    <Field
      name="days"
      inputmode="numeric"
      label={texts.days}
      hint={texts.daysHint}
      {sending}
      bind:value={text}
    />
  </DialogForm>
{/if}

<style>
  p {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 8px 12px;
    padding-top: 12px;
    border-top: 1px solid var(--line);
  }
</style>
