<!--
  A server's fate, its settings for replicas, failover and backups, and the buttons that copy it
  now.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { isProvider } from '../../../state/session.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Section from '../../../components/Section.svelte';
  import type { ServerWithUsage } from '../../compute/dto';
  import { clock } from '../../../state/clock.svelte';
  import { mayAct } from '../../compute/writes';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import FailoverSwitch from '../../servers/FailoverSwitch.svelte';
  import { runNowFor } from './actions';
  import Fate from './Fate.svelte';
  import { factsOf } from './settings';

  const { server }: { server: ServerWithUsage } = $props();

  const texts = words.safety;
  const form = new Lazy(() => import('./ServerForm.svelte'));
  const fence = $derived(
    server.fence &&
      (server.fence_reason
        ? `${texts.fences[server.fence]}. ${texts.fenceReasons[server.fence_reason]}`
        : texts.fences[server.fence]),
  );
  let isFormOpen = $state(false);
  $effect(() => {
    if (isFormOpen) void form.load();
  });
</script>

<Section title={texts.ofServer}>
  {#snippet actions()}
    {#if mayAct('replication.edit')}
      <ActionButton
        kind="small"
        refused={server.replication_jobs.length === 0 ? texts.notCopied : null}
        onclick={() => runNowFor('replicate', [server.name])}
      >
        {texts.replicateNow}
      </ActionButton>
      <ActionButton
        kind="small"
        refused={server.backup_jobs.length === 0 ? texts.notBackedUp : null}
        onclick={() => runNowFor('backup', [server.name])}
      >
        {texts.backUpNow}
      </ActionButton>
      {#if mayAct('vps.edit')}<ActionButton kind="small" onclick={() => (isFormOpen = true)}>
          {texts.change}
        </ActionButton>{/if}
    {/if}
  {/snippet}
  {#if mayAct('replication.edit') && mayAct('vps.edit')}<FailoverSwitch {server} />{/if}
  <Fate {server} withCause={isProvider()} />
  <Facts facts={[...factsOf(server.safety, clock.now), [texts.fence, fence]]} />
</Section>
{#if isFormOpen && form.Component !== null}<form.Component
    {server}
    onclose={() => (isFormOpen = false)}
  />{/if}
