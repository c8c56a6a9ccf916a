<!-- Changes the quota of a source, and the days for which its points stay. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import type { Site } from '../compute/dto';
  import { announceDone } from '../compute/writes';
  import { changedTerms, termsOf } from './sites';
  import TermsFields from './TermsFields.svelte';

  const { site, onclose }: { site: Site; onclose: () => void } = $props();

  const computeTexts = words.compute;
  const sending = new Sending();
  const before = untrack(() => termsOf(site));
  let terms = $state({ ...before });

  async function send(): Promise<void> {
    if (
      (await sending.run(() => api.write('PATCH', `/sites/${site.name}`, changedTerms(terms, before)))) ===
      null
    )
      return;
    announceDone(site.name, computeTexts.saved(site.name));
    onclose();
  }
</script>

<DialogForm
  title={computeTexts.named(computeTexts.edit, site.name)}
  submit={computeTexts.save}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <TermsFields {sending} bind:terms />
</DialogForm>
