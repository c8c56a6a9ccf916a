<!-- Subscribes to a feed, or changes a subscription. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import DialogForm from '../../../components/DialogForm.svelte';
  import { MODES, type Subscription, type Subscriptions } from './subscriptions';

  const {
    feeds,
    before,
    onclose,
  }: { feeds: Subscriptions; before: Subscription | null; onclose: () => void } = $props();

  const NAME = /^[a-z0-9-]{1,32}$/;
  const NEW: Subscription = { name: '', url: '', lasts_seconds: 86_400, mode: 'enforce' };
  const id = $props.id();
  const texts = words.feeds.form;
  const draft = $state(untrack(() => ({ ...(before ?? NEW) })));
  let busy = $state(false);

  /** The choices are the usual durations and the feed's current one. */
  const lengths = Object.entries({
    [draft.lasts_seconds]: texts.seconds(draft.lasts_seconds),
    ...texts.lengths,
  });
  const error = $derived(
    !NAME.test(draft.name.trim()) ? texts.nameWrong : draft.url.trim() === '' ? texts.urlWrong : null,
  );

  async function submit(): Promise<void> {
    busy = true;
    const done = await feeds.subscribe({ ...draft, name: draft.name.trim(), url: draft.url.trim() }, before);
    busy = false;
    if (done) onclose();
  }
</script>

<DialogForm
  title={before === null ? texts.title : words.feeds.changeNamed(before.name)}
  submit={before === null ? words.feeds.subscribe : texts.save}
  refused={error}
  {busy}
  onsubmit={submit}
  {onclose}
>
  {#if before === null}
    <div>
      <label for="{id}-name">{texts.name}</label>
      <input
        id="{id}-name"
        class="field"
        autocomplete="off"
        autocapitalize="off"
        spellcheck="false"
        maxlength="32"
        aria-describedby="{id}-name-hint"
        bind:value={draft.name}
      />
      <p id="{id}-name-hint" class="dim small">{texts.nameHint}</p>
    </div>
  {/if}
  <div>
    <label for="{id}-url">{texts.url}</label>
    <input
      id="{id}-url"
      class="field"
      type="url"
      autocomplete="off"
      maxlength="255"
      readonly={before !== null}
      aria-describedby="{id}-url-hint"
      bind:value={draft.url}
    />
    <p id="{id}-url-hint" class="dim small">{texts.urlHint}</p>
  </div>
  <div>
    <label for="{id}-mode">{words.feeds.mode}</label>
    <select id="{id}-mode" class="field" aria-describedby="{id}-mode-hint" bind:value={draft.mode}>
      {#each MODES as mode (mode)}<option value={mode}>{words.feeds.modes[mode]}</option>{/each}
    </select>
    <p id="{id}-mode-hint" class="dim small">{words.feeds.modeTitles[draft.mode]}.</p>
  </div>
  <div>
    <label for="{id}-lasts">{texts.lasts}</label>
    <select id="{id}-lasts" class="field" aria-describedby="{id}-lasts-hint" bind:value={draft.lasts_seconds}>
      {#each lengths as [seconds, name] (seconds)}<option value={Number(seconds)}>{name}</option>{/each}
    </select>
    <p id="{id}-lasts-hint" class="dim small">{texts.lastsHint}</p>
  </div>
</DialogForm>
