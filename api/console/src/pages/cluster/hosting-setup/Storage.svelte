<!-- The first run's step for a pool on each host, and a network. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { words } from '../../../words';
  import { getAll } from '../../../lib/all';
  import type { Page } from '../../../lib/dto';
  import { Polled } from '../../../state/polled.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Loading from '../../../components/Loading.svelte';
  import type { HostStorage, Network } from '../../compute/dto';
  import Missing from '../../compute/Missing.svelte';
  import { lacksOnlyPool } from '../../compute/readiness';
  import { Lazy } from '../../protection/dashboard/lazy.svelte';
  import { whyNoPool } from '../../servers/storage/pool';
  import PoolForm from '../../servers/storage/PoolForm.svelte';
  import Requirement from './Requirement.svelte';

  const { buttons }: { buttons: Snippet<[boolean]> } = $props();

  const texts = words.setup.storage;
  const storage = new Polled<Page<HostStorage>>(() => '/storage');
  const networks = new Polled<Network[]>(() => '/networks', { fetch: getAll });
  $effect(() => storage.follow());
  $effect(() => networks.follow());

  const hosts = $derived(storage.value?.items ?? []);
  const isReady = ({ missing }: HostStorage) => missing === null;
  let adding = $state.raw<HostStorage | 'network' | null>(null);
  const onclose = () => (adding = null);
  const networkForm = new Lazy(() => import('../../networks/NetworkForm.svelte'));
  $effect(() => {
    if (adding === 'network') void networkForm.load();
  });
</script>

<p>{texts.about}</p>
<Loading resource={storage.value === null ? storage : networks} />
{#each hosts as row (row.host.id)}
  <Requirement name={words.storage.poolsOf(row.host.name)} isDone={isReady(row)}>
    {#if row.pools.length > 0}<p class="dim">{row.pools.map(({ name }) => name).join(', ')}</p>{/if}
    {#if row.missing !== null && !lacksOnlyPool(row.missing)}<Missing
        lack={row.missing}
        about={words.storage.cannotRun}
        tone="plain"
      />{/if}
    {#snippet action()}
      {#if whyNoPool(row) === null}<ActionButton
          label="{words.storage.addPool}: {row.host.name}"
          onclick={() => (adding = row)}
        >
          {words.storage.addPool}
        </ActionButton>{/if}
    {/snippet}
  </Requirement>
{/each}
{#if networks.value !== null}
  <Requirement name={words.compute.network} isDone={networks.value.length > 0}>
    <p class="dim">
      {networks.value.map(({ name, range }) => `${name} (${range})`).join(', ') ||
        words.storage.noNetworksHelp}
    </p>
    {#snippet action()}<ActionButton onclick={() => (adding = 'network')}>
        {words.storage.addNetwork}
      </ActionButton>{/snippet}
  </Requirement>
{/if}
{@render buttons(hosts.some(isReady) && Boolean(networks.value?.length))}

{#if adding === 'network'}
  {#if networkForm.Component !== null}<networkForm.Component {onclose} />{/if}
{:else if adding !== null}
  <PoolForm row={adding} {onclose} />
{/if}
