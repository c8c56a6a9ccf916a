<!-- Who takes a job's servers over when their host fails, and what that can lose. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Sending } from '../../../state/sending.svelte';
  import Field from '../../../components/Field.svelte';
  import RadioGroup from '../../../components/RadioGroup.svelte';
  import { writeSpan } from '../../compute/spans';
  import { failoverOf, usualMaxAge, type Draft } from './draft';

  let { sending, draft = $bindable() }: { sending: Sending; draft: Draft } = $props();

  const texts = words.jobs;
  const options = (['automatic', 'manual'] as const).map((value) => ({
    value,
    name: texts.failovers[value],
    about: texts.failoversHelp[value],
  }));
  const shown = $derived(failoverOf(draft) === 'automatic' ? 'automatic' : 'manual');
</script>

<fieldset>
  <legend>{texts.failover}</legend>
  <RadioGroup {options} value={shown} onchange={(value) => (draft.failover = value)} />
  <p>{texts.canLose(draft.every)} <span class="dim">{texts.canLoseHelp}</span></p>
</fieldset>
{#if failoverOf(draft) === 'automatic'}
  <Field
    name="max_age_seconds"
    autocapitalize="off"
    placeholder={writeSpan(usualMaxAge(draft))}
    label={texts.maxAge}
    hint={texts.maxAgeHint}
    {sending}
    bind:value={draft.maxAge}
  />
{/if}

<style>
  legend {
    padding: 0 0 4px;
    font-weight: 600;
  }

  p {
    margin-top: 8px;
  }
</style>
