<!-- Changes the cluster's defaults, and shows first what that does to its servers. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { Polled } from '../../../state/polled.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { Sending } from '../../../state/sending.svelte';
  import DialogForm from '../../../components/DialogForm.svelte';
  import Loading from '../../../components/Loading.svelte';
  import type { Defaults, DefaultsEffect } from '../../compute/dto';
  import { announceDone } from '../../compute/writes';
  import Fields from './Fields.svelte';
  import Lease from './Lease.svelte';
  import Names from './Names.svelte';
  import { choiceOf, differences, type Choice } from './settings';

  /** `proposed` holds initial values that replace the present defaults in the form. */
  const { proposed = {}, onclose }: { proposed?: Partial<Choice>; onclose: () => void } = $props();

  const GAINS = ['copied', 'failing_over', 'backed_up', 'proven'] as const;
  const LOSSES = [
    'no_longer_copied',
    'no_longer_failing_over',
    'no_longer_backed_up',
    'no_longer_proven',
  ] as const;
  const texts = words.safety;
  const sending = new Sending();
  const stored = new Resource<DefaultsEffect>(() => '/readiness/defaults');
  $effect(() => stored.follow());

  /** The defaults that the form began with. */
  let before = $state.raw<Defaults | null>(null);
  let draft = $state<Choice | null>(null);
  $effect(() => {
    const present = stored.value?.defaults;
    if (present === undefined || before !== null) return;
    before = present;
    draft = { ...choiceOf(present), ...untrack(() => proposed) };
  });

  const change = $derived(before === null || draft === null ? {} : differences(choiceOf(before), draft));
  const isChanged = $derived(Object.keys(change).length > 0);
  const preview = new Polled<DefaultsEffect>(() =>
    isChanged ? `/readiness/defaults${api.query(change)}` : null,
  );
  $effect(() => preview.follow());

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('PUT', '/readiness/defaults', change))) === null) return;
    announceDone(texts.defaults, texts.defaultsSaved);
    onclose();
  }
</script>

<DialogForm
  title={texts.defaultsTitle}
  submit={words.compute.save}
  refused={isChanged ? null : texts.unchanged}
  busy={sending.busy || preview.value === null}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p class="dim">{texts.defaultsHelp}</p>
  {#if draft === null}<Loading resource={stored} />{:else}
    <Fields bind:draft />
    <div class="effect" role="status">
      <h3>{texts.effect}</h3>
      {#if !isChanged}<p class="dim">{texts.unchanged}</p>
      {:else if preview.value === null}<Loading resource={preview} />
      {:else}
        {@const effect = preview.value}
        {#each [...LOSSES, ...GAINS].filter((kind) => effect[kind].length > 0) as kind (kind)}
          <div>
            <p class:warn={LOSSES.some((loss) => loss === kind)}>
              {texts.effects[kind](effect[kind].length)}
            </p>
            <div class="dim"><Names names={effect[kind]} isPlain /></div>
          </div>
        {:else}<p>{texts.noEffect}</p>{/each}
        {#if effect.mails_administrators}<p>{texts.mailsAdministrators}</p>{/if}
      {/if}
    </div>
    {#if draft.copy_every !== 'off'}<Lease />{/if}
  {/if}
</DialogForm>

<style>
  .effect {
    display: grid;
    gap: 6px;
  }

  h3 {
    margin: 0;
    font-size: 14px;
    font-weight: 600;
  }

  .warn {
    color: var(--warn-text);
  }
</style>
