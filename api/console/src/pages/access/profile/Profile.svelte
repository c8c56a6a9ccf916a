<!-- The user's own account: password, second factor, rights. -->
<script lang="ts">
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import { sessions } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Facts from '../../../components/Facts.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import Notice from '../../../components/Notice.svelte';
  import Section from '../../../components/Section.svelte';
  import Factor from './Factor.svelte';
  import MailChoice from './MailChoice.svelte';
  import PasswordForm from './PasswordForm.svelte';

  const texts = words.profile;
  const accessTexts = words.access;
  let changing = $state(false);

  const me = $derived(sessions.me);
</script>

<PageHeader title={words.titles.profile} about={safeText(me?.name ?? '')} />

{#if me !== null}
  {@const { user } = me}
  {#if me.must_set_up_second_factor}<Notice tone="warn">{texts.required}</Notice>{/if}
  {#if user === null}
    <p>{accessTexts.noAccount}</p>
  {:else}
    <Facts
      facts={[
        [accessTexts.name, user.name],
        [accessTexts.email, user.email],
        [accessTexts.role, user.role],
        [words.titles.customers, me.all_partitions ? accessTexts.allCustomers : me.partitions.join(', ')],
      ]}
    />
    <Factor {user} codesLeft={me.recovery_codes_left} />
    <Section title={accessTexts.password}>
      <div class="dim">{texts.changeHelp}</div>
      <p><ActionButton onclick={() => (changing = true)}>{texts.change}</ActionButton></p>
    </Section>
    {#if changing}<PasswordForm email={user.email} onclose={() => (changing = false)} />{/if}
    {#if !me.must_set_up_second_factor}<MailChoice {user} />{/if}
  {/if}
  {#if !me.must_set_up_second_factor}
    <Section title={texts.rights}>
      <ul>
        {#each new Set([...me.privileges, ...me.partition_privileges]) as privilege (privilege)}<li>
            {accessTexts.privileges[privilege]}
          </li>{:else}<li>{texts.noRights}</li>{/each}
      </ul>
      {#if !me.all_partitions && !me.partitions.includes('system')}<p class="dim">{texts.outside}</p>{/if}
      <p>
        <a class="button" href="/account/tokens">{words.titles.tokens}</a>
        <a class="button" href="/settings/sessions">{words.titles.sessions}</a>
      </p>
    </Section>
  {/if}
{/if}

<style>
  p {
    margin-top: 10px;
  }

  ul {
    max-width: 800px;
    columns: 340px;
  }

  li {
    padding-block: 4px;
    break-inside: avoid;
  }
</style>
