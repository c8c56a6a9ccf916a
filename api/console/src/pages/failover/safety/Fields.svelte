<!--
  The choices of replicas, failover and backup: the cluster's defaults, or a server's own settings.
-->
<script lang="ts">
  import { words } from '../../../words';
  import type { Page } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { Polled } from '../../../state/polled.svelte';
  import { may } from '../../../state/session.svelte';
  import Select from '../../../components/Select.svelte';
  import type { Dataset, DefaultsEffect } from '../../compute/dto';
  import { capital, REPLICATION_CYCLES, every, summary, usableDatasets, type Choice } from './settings';

  /** With `isOfServer`, each choice can be left to the defaults. */
  let { draft = $bindable(), isOfServer = false }: { draft: Choice; isOfServer?: boolean } = $props();

  const texts = words.safety;
  const first = draft.backup;
  const proofCycles = [...new Set(['24h', '7d', '30d', draft.prove_every ?? 'off'])].filter(
    (cycle) => cycle !== 'off',
  );
  const datasets = new Polled<Page<Dataset>>(() => (may('host.read') ? '/datasets' : null));
  const cluster = new Polled<DefaultsEffect>(() =>
    isOfServer && may('host.read') ? '/readiness/defaults' : null,
  );
  $effect(() => datasets.follow());
  $effect(() => cluster.follow());

  // The chosen dataset is offered before the list has come, and to a user who cannot read it.
  const names = $derived(
    [...new Set([first, ...usableDatasets(datasets.value?.items ?? [])])].filter(
      (name) => name !== 'off' && name !== 'default',
    ),
  );
  const defaults = $derived(cluster.value?.defaults);
  const hint = $derived(defaults === undefined ? '' : texts.defaultsAre(summary(defaults)));
</script>

{#snippet defaultOption()}{#if isOfServer}<option value="default">{texts.asDefaults}</option>{/if}{/snippet}

<Select label={texts.copies} {hint} bind:value={draft.copy_every}>
  {@render defaultOption()}
  {#each REPLICATION_CYCLES as cycle (cycle)}<option value={cycle}>{capital(every(cycle))}</option>{/each}
  <option value="off">{texts.off}</option>
</Select>
<Select label={texts.failover} bind:value={draft.failover}>
  {@render defaultOption()}
  <option value="automatic">{texts.failovers.automatic}</option>
  <option value="manual">{texts.failovers.manual}</option>
</Select>
<Select
  label={texts.backup}
  hint={datasets.value?.total === 0 ? texts.noDataset : ''}
  bind:value={draft.backup}
>
  {@render defaultOption()}
  {#each names as name (name)}<option value={name}>{texts.inDataset(safeText(name))}</option>{/each}
  <option value="off">{texts.off}</option>
</Select>
{#if draft.prove_every !== undefined}
  <Select label={texts.proofs} hint={texts.proofsHint} bind:value={draft.prove_every}>
    {#each proofCycles as cycle (cycle)}<option value={cycle}>{capital(every(cycle))}</option>{/each}
    <option value="off">{texts.off}</option>
  </Select>
{/if}
