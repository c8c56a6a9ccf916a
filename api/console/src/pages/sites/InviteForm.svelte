<!-- Invites a source, or `site` again, and shows the invitation once. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { fullTime } from '../../lib/format';
  import { hosts } from '../../state/cluster.svelte';
  import { refresh } from '../../state/polled.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { sessions } from '../../state/session.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import ShownOnce from '../../components/ShownOnce.svelte';
  import type { Site, SiteInvitation } from '../compute/dto';
  import { given, refuse } from '../compute/fields';
  import Remark from '../compute/Remark.svelte';
  import { changedTerms, termsOf } from './sites';
  import TermsFields from './TermsFields.svelte';

  /** `names` are those in use. The host would end the pairing of a source with such a name. */
  const {
    site,
    names = [],
    onclose,
  }: { site?: Site; names?: readonly string[]; onclose: () => void } = $props();

  const texts = words.sites;
  const computeTexts = words.compute;
  const sending = new Sending();
  const customers = sessions.me?.partitions ?? [];
  const members = $derived(hosts.cluster?.hosts ?? []);
  const draft = $state({ name: '', host: '', partition: 'system', address: '' });
  let terms = $state(termsOf(null));
  const name = $derived(site?.name ?? draft.name.trim());
  let made = $state.raw<SiteInvitation | null>(null);

  function request() {
    if (names.includes(name)) refuse('name', texts.known(name));
    const settings = site === undefined && {
      ...changedTerms(terms, termsOf(null)),
      host: given(draft.host),
      partition: draft.partition,
    };
    return { name, address: given(draft.address), ...settings };
  }

  async function send(): Promise<void> {
    made = await sending.run(() => api.write<SiteInvitation>('POST', '/site-invitations', request()));
    if (made !== null) await refresh();
  }
</script>

{#if made !== null}
  <ShownOnce title={texts.invitationFor(name)} secret={made.invitation} {onclose}>
    {#if made.valid_until !== null}<p>{texts.invitationHelp(fullTime(made.valid_until))}</p>{/if}
  </ShownOnce>
{:else}
  <DialogForm
    title={site === undefined ? texts.invite : `${texts.inviteAgain}: ${name}`}
    submit={texts.makeInvitation}
    busy={sending.busy}
    problem={sending.message}
    onsubmit={send}
    {onclose}
  >
    {#if site === undefined}
      <p>{texts.inviteHelp}</p>
      <Field
        name="name"
        autocapitalize="off"
        placeholder="main"
        label={computeTexts.name}
        hint={texts.sourceName}
        {sending}
        bind:value={draft.name}
      />
      <TermsFields {sending} bind:terms />
      {#if members.length > 1}
        <Select label={texts.receiver} bind:value={draft.host}>
          <option value="">{texts.usualHost}</option>
          {#each members as host (host.id)}<option>{host.name}</option>{/each}
        </Select>
      {/if}
      {#if customers.length > 1}
        <Select label={computeTexts.customer} bind:value={draft.partition}>
          {#each customers as customer (customer)}<option>{customer}</option>{/each}
        </Select>
      {/if}
    {:else if site.state === 'paired'}
      <Remark>{texts.inviteAgainHelp(name)}</Remark>
    {/if}
    <Field
      name="address"
      autocapitalize="off"
      label={texts.reachedAt}
      hint={texts.reachedAtHint}
      {sending}
      bind:value={draft.address}
    />
  </DialogForm>
{/if}
