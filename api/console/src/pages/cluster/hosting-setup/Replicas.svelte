<!--
  The first run's step for replicas and failover. It is done when the servers have a replica on
  another host.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../../words';
  import { Polled } from '../../../state/polled.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Loading from '../../../components/Loading.svelte';
  import type { Readiness } from '../../compute/dto';
  import { lacking, whyNoDefaults } from '../../failover/safety/actions';
  import { replicaCounts, hasServers } from '../../failover/safety/answer';
  import Gaps from '../../failover/safety/Gaps.svelte';
  import { lazyDefaults } from '../../failover/safety/lazy';
  import Lease from '../../failover/safety/Lease.svelte';
  import { capital, SAFE, summary } from '../../failover/safety/settings';
  import { forms } from '../../servers/open-form.svelte';
  import OpenForm from '../../servers/OpenForm.svelte';
  import Requirement from './Requirement.svelte';

  const { buttons }: { buttons: Snippet<[boolean]> } = $props();

  const texts = words.setup.copies;
  const readiness = new Polled<Readiness>(() => '/readiness', { idleMs: 2000 });
  $effect(() => readiness.follow());

  const answer = $derived(readiness.value);
  const counts = $derived(replicaCounts({ hosts: answer?.hosts ?? [] }));
  const isDone = $derived(counts.copied > 0 && counts.lacking === 0);
  /** The other gaps belong to other steps. */
  const kinds = $derived(new Set(answer?.hosts.flatMap(({ servers }) => servers.map(({ gap }) => gap))));
  const form = lazyDefaults();
  let isFormOpen = $state(false);
  $effect(() => {
    if (isFormOpen) void form.load();
  });
</script>

<p>{texts.about}</p>
<Lease />
<Loading resource={readiness} />
{#if answer !== null}
  {@const { defaults } = answer}
  {@const isOn = defaults.copy_every !== 'off'}
  <Requirement name={words.safety.defaults} isDone={isOn} isChangeable>
    <p class="dim">{capital(summary(defaults))}.</p>
    {#snippet action()}<ActionButton refused={whyNoDefaults()} onclick={() => (isFormOpen = true)}>
        {isOn ? words.safety.changeDefaults : words.safety.switchOn.copies}
      </ActionButton>{/snippet}
  </Requirement>
  <Requirement name={texts.first} {isDone}>
    <p class="dim">{hasServers(answer) ? texts.copied(counts.copied, counts.lacking) : texts.noServer}</p>
    {#snippet action()}
      {#if !hasServers(answer)}<ActionButton
          refused={lacking('vps.edit')}
          onclick={() => (forms.open = { form: 'create' })}
        >
          {words.servers.add}
        </ActionButton>{/if}
    {/snippet}
  </Requirement>
  <Gaps gaps={answer.gaps.filter(({ kind }) => kinds.has(kind))} />
  {#if isFormOpen && form.Component !== null}<form.Component
      proposed={isOn ? {} : SAFE}
      onclose={() => (isFormOpen = false)}
    />{/if}
{/if}
{@render buttons(isDone)}
<OpenForm />
