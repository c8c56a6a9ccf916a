<!-- The user's API tokens, and those of all users for an administrator. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { ApiToken } from '../../../lib/dto';
  import { Listing } from '../../../state/listing.svelte';
  import { may, sessions } from '../../../state/session.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ListEnd from '../../../components/ListEnd.svelte';
  import Search from '../../../components/Search.svelte';
  import Section from '../../../components/Section.svelte';
  import TokenTable from './TokenTable.svelte';
  import UserTokens from './UserTokens.svelte';

  const texts = words.tokens;
  const all = new Listing<ApiToken>(() => '/tokens', { params: ['q'] });
  let ownTokens = $state<UserTokens>();

  const user = $derived(sessions.me?.user ?? null);
  const seesAll = $derived(may('token.admin'));

  $effect(() => {
    if (seesAll) return all.follow();
  });
</script>

<PageHeader title={words.titles.tokens} about={texts.about} />

{#if user === null}
  <p>{words.access.noAccount} <a href="/users">{texts.chooseUser}</a></p>
{:else}
  <UserTokens {user} title={texts.yours} onchange={() => seesAll && all.reload()} bind:this={ownTokens} />
{/if}
{#if seesAll}
  <Section title={texts.all}>
    <search class="filters"><Search hint={texts.searchHint} /></search>
    <TokenTable
      tokens={all.answer?.items ?? []}
      label={texts.all}
      withOwner
      onchange={() => Promise.all([all.reload(), ownTokens?.reload()])}
    />
    <ListEnd list={all}><span class="dim">{texts.none}</span></ListEnd>
  </Section>
{/if}

<style>
  p {
    padding-top: 16px;
  }
</style>
