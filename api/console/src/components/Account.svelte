<!-- The account menu: user, theme, sign out. -->
<script lang="ts">
  import UserRound from '@lucide/svelte/icons/user-round';
  import { words } from '../words';
  import { chooseLanguage, LANGUAGE_NAMES, LANGUAGES } from '../words/language';
  import type { Session } from '../lib/dto';
  import { shortTime } from '../lib/format';
  import { Problem } from '../lib/problem';
  import { clock } from '../state/clock.svelte';
  import { sessions } from '../state/session.svelte';
  import { themes, type Theme } from '../state/theme.svelte';
  import { toasts } from '../state/toasts.svelte';

  const { session }: { session: Session } = $props();

  const THEMES: { theme: Theme; name: string }[] = [
    { theme: 'system', name: words.account.system },
    { theme: 'light', name: words.account.light },
    { theme: 'dark', name: words.account.dark },
  ];
  let menu: HTMLElement | undefined;
  const expires = $derived(session.expires_at === null ? null : shortTime(session.expires_at, clock.now));

  async function leave(): Promise<void> {
    try {
      await sessions.signOut();
    } catch (problem) {
      if (!(problem instanceof Problem)) throw problem;
      toasts.complain('', words.blocks.didNotWork(problem.message));
    }
  }
</script>

<button type="button" class="open" popovertarget="account" aria-label={words.account.open(session.name)}>
  <UserRound size={16} strokeWidth={1.75} /><span class="name" aria-hidden="true">{session.name}</span>
</button>
<div id="account" popover bind:this={menu}>
  <p class="who">{session.name}</p>
  {#if expires !== null}<p class="dim small">{words.account.until(expires)}</p>{/if}
  <p class="own"><a href="/account" onclick={() => menu?.hidePopover()}>{words.titles.profile}</a></p>
  <fieldset>
    <legend class="dim small">{words.account.theme}</legend>
    {#each THEMES as { theme, name } (theme)}
      <label>
        <input
          type="radio"
          name="theme"
          checked={themes.chosen === theme}
          onchange={() => themes.choose(theme)}
        />
        {name}
      </label>
    {/each}
  </fieldset>
  <fieldset>
    <legend class="dim small">{words.account.language}</legend>
    {#each LANGUAGES as language (language)}
      <label lang={language}>
        <input
          type="radio"
          name="language"
          checked={words.locale === language}
          onchange={() => chooseLanguage(language)}
        />
        {LANGUAGE_NAMES[language]}
      </label>
    {/each}
  </fieldset>
  <button type="button" class="button" onclick={leave}>{words.account.signOut}</button>
</div>

<style>
  .open {
    display: inline-flex;
    align-items: center;
    gap: 8px;
    min-height: 32px;
    padding: 4px 8px;
    border: 0;
    border-radius: var(--round);
    background: none;
  }

  .open:hover {
    color: var(--accent);
  }

  .name {
    max-width: 16ch;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  #account {
    inset: 48px 16px auto auto;
    width: 232px;
    margin: 0;
    padding: 16px;
    border: 1px solid var(--line-strong);
    border-radius: var(--round-large);
    background: var(--panel);
    color: var(--ink);
  }

  .who {
    font-weight: 650;
    overflow-wrap: anywhere;
  }

  .own {
    margin-top: 12px;
  }

  fieldset {
    margin: 12px 0 16px;
  }

  legend {
    padding: 0 0 4px;
  }

  label {
    display: flex;
    align-items: center;
    gap: 8px;
    min-height: 30px;
  }

  input {
    margin: 0;
  }

  @media (max-width: 460px) {
    .name {
      display: none;
    }
  }
</style>
