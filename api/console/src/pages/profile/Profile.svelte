<!-- The user's own account: password, second factor, rights. -->
<script lang="ts">
  import { words } from '../../words';
  import { visible } from '../../lib/text';
  import { sessions } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Facts from '../../components/Facts.svelte';
  import Head from '../../components/Head.svelte';
  import Notice from '../../components/Notice.svelte';
  import Section from '../../components/Section.svelte';
  import Factor from './Factor.svelte';
  import MailChoice from './MailChoice.svelte';
  import PasswordForm from './PasswordForm.svelte';

  const say = words.profile;
  const shared = words.access;
  let changing = $state(false);

  const me = $derived(sessions.me);
</script>

<Head title={words.titles.profile} about={visible(me?.name ?? '')} />

{#if me !== null}
  {@const { user } = me}
  {#if me.must_set_up_second_factor}<Notice tone="warn">{say.required}</Notice>{/if}
  {#if user === null}
    <p>{shared.noAccount}</p>
  {:else}
    <Facts
      facts={[
        [shared.name, user.name],
        [shared.email, user.email],
        [shared.role, user.role],
        [words.titles.customers, me.all_partitions ? shared.allCustomers : me.partitions.join(', ')],
      ]}
    />
    <Factor {user} codesLeft={me.recovery_codes_left} />
    <Section title={shared.password}>
      <div class="dim">{say.changeMore}</div>
      <p><Act onclick={() => (changing = true)}>{say.change}</Act></p>
    </Section>
    {#if changing}<PasswordForm email={user.email} onclose={() => (changing = false)} />{/if}
    {#if !me.must_set_up_second_factor}<MailChoice {user} />{/if}
  {/if}
  {#if !me.must_set_up_second_factor}
    <Section title={say.rights}>
      <ul>
        {#each new Set([...me.privileges, ...me.partition_privileges]) as privilege (privilege)}<li>
            {shared.privileges[privilege]}
          </li>{:else}<li>{say.noRights}</li>{/each}
      </ul>
      {#if !me.all_partitions && !me.partitions.includes('system')}<p class="dim">{say.outside}</p>{/if}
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
