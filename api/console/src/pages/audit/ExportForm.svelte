<!-- Downloads the records that match the page's filters. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { sessions } from '../../state/session.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Select from '../../components/Select.svelte';
  import { filters } from './records.svelte';

  const { onclose }: { onclose: () => void } = $props();

  const texts = words.audit;
  const FORMATS = ['csv', 'jsonl', 'cef', 'ocsf'];
  let format = $state('csv');
  let pseudonymise = $state(false);

  function download(): void {
    const wanted = format === 'proof' ? {} : { ...filters(), pseudonymise: pseudonymise ? 'true' : null };
    const href = api.download('/audit/export', { ...wanted, format, at: null });
    Object.assign(document.createElement('a'), { href, download: `audit.${format}` }).click();
    onclose();
  }
</script>

<DialogForm title={texts.export} submit={texts.download} onsubmit={download} {onclose}>
  <Select label={texts.format} hint={format === 'proof' ? '' : texts.exportHelp} bind:value={format}>
    {#each FORMATS as value (value)}<option {value}>{value.toUpperCase()}</option>{/each}
    {#if sessions.me?.all_partitions}<option value="proof">{texts.proof}</option>{/if}
  </Select>
  {#if format !== 'proof'}<Checkbox label={texts.pseudonymise} bind:checked={pseudonymise} />{/if}
</DialogForm>
