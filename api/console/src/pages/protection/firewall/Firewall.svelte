<script lang="ts">
  import { tick } from 'svelte';
  import { words } from '../../../words';
  import { route } from '../../../state/route.svelte';
  import { may } from '../../../state/session.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import Tabs from '../../../components/Tabs.svelte';
  import type { Part } from './changes';
  import { Draft } from './draft.svelte';
  import Bar from './Bar.svelte';
  import Blocking from './Blocking.svelte';
  import Countries from './Countries.svelte';
  import Preview from './Preview.svelte';
  import Rules from './Rules.svelte';
  import Trial from './Trial.svelte';

  const PARTS: readonly Part[] = ['blocking', 'rules', 'countries', 'preview'];

  const draft = new Draft();
  $effect(() => draft.follow());
  $effect(() => draft.receive());

  let form: HTMLElement | undefined = $state();

  const part = $derived(PARTS.find((name) => name === route.params.get('part')) ?? 'blocking');
  const parts = $derived(
    PARTS.filter((name) => name !== 'preview' || draft.changes.length > 0 || part === 'preview'),
  );
  const tabs = $derived(
    parts.map((name) => ({
      text: words.firewall.parts[name],
      href: route.with({ part: name === 'blocking' ? null : name, back: null }),
      current: name === part,
    })),
  );
  const until = $derived(route.at === null ? (draft.base?.geo.confirm_until ?? null) : null);

  /** Saves the settings, or leads to the first invalid value. */
  async function save(): Promise<void> {
    const invalidField = form?.querySelector<HTMLElement>('[aria-invalid="true"]:not(.apart)');
    if (!invalidField) return draft.save();
    const partName = invalidField.closest<HTMLElement>('[data-part]')?.dataset['part'];
    if (partName !== undefined && partName !== part)
      route.go(route.with({ part: partName === 'blocking' ? null : partName, back: null }));
    await tick();
    invalidField.focus();
  }
</script>

<PageHeader title={words.firewall.title} about={draft.base === null ? '' : words.firewall.everywhere} />

{#if draft.mine === null}
  {#if draft.problem === null}<div class="skeleton" aria-busy="true"></div>
  {:else}
    <p class="failed" role="alert">
      {words.firewall.failed}
      <ErrorMessage text={draft.problem.message} />
      <button type="button" class="button small" onclick={() => draft.load()}>{words.blocks.retry}</button>
    </p>
  {/if}
{:else}
  {@const settings = draft.mine}
  {#if until !== null}<Trial {until} onkeep={() => draft.confirm()} />{/if}

  <Tabs label={words.firewall.title} {tabs} />

  {#key draft.discards}
    <fieldset disabled={route.at !== null || !may('settings.edit')} bind:this={form}>
      <legend class="unseen">{words.firewall.title}</legend>
      <div data-part="blocking" hidden={part !== 'blocking'}>
        <Blocking {settings} onchange={(change) => draft.change(change)} />
      </div>
      <div data-part="rules" hidden={part !== 'rules'}>
        <Rules rules={settings.rules} onchange={(change) => draft.change(change)} />
      </div>
      <div data-part="countries" hidden={part !== 'countries'}>
        <Countries geo={settings.geo} onchange={(change) => draft.change(change)} />
      </div>
    </fieldset>
  {/key}
  {#if part === 'preview'}
    {#if draft.changes.length > 0}<Preview {settings} />{:else}<p class="none">
        {words.firewall.previewed.unchanged}
      </p>{/if}
  {/if}

  {#if draft.changes.length > 0}<Bar {draft} onsave={save} />{/if}
{/if}

<style>
  .none,
  .failed {
    padding-top: 20px;
  }

  .failed {
    color: var(--bad);
  }

  .skeleton {
    height: 320px;
    margin-top: 16px;
    border-radius: var(--round-large);
    background: var(--rail);
  }
</style>
