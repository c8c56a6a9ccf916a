<!-- Pairs this cluster with a site by its invitation, or with `site` again. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { route } from '../../state/route.svelte';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import LinesField from '../../components/LinesField.svelte';
  import type { Site } from '../compute/dto';
  import { given, refuse } from '../compute/fields';
  import { announceDone } from '../compute/writes';

  /** `names` are those in use. The host would replace the pairing of a site with such a name. */
  const {
    site,
    names = [],
    onclose,
  }: { site?: Site; names?: readonly string[]; onclose: () => void } = $props();

  const texts = words.sites;
  const computeTexts = words.compute;
  const sending = new Sending();
  const draft = $state({ name: '', invitation: '' });
  const name = $derived(site?.name ?? draft.name.trim());

  function request() {
    if (names.includes(name)) refuse('name', texts.known(name));
    // A mail program may have broken the text into lines.
    return {
      name,
      invitation: given(draft.invitation.replace(/\s/g, '')) ?? refuse('invitation', texts.invitationMissing),
    };
  }

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('POST', '/sites', request()))) === null) return;
    announceDone(name, site === undefined ? texts.paired(name) : computeTexts.saved(name));
    if (site === undefined) route.go(`/sites/${name}?part=replication`);
    onclose();
  }
</script>

<DialogForm
  title={site === undefined ? texts.add : `${texts.pairAgain}: ${name}`}
  submit={sending.busy ? texts.pairing : site === undefined ? computeTexts.add : texts.pairAgain}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p>{texts.addHelp}</p>
  {#if site === undefined}<Field
      name="name"
      autocapitalize="off"
      placeholder="offsite"
      label={computeTexts.name}
      hint={texts.targetName}
      {sending}
      bind:value={draft.name}
    />{/if}
  <LinesField
    name="invitation"
    rows={5}
    label={texts.invitation}
    hint={texts.invitationHint}
    {sending}
    bind:value={draft.invitation}
  />
</DialogForm>
