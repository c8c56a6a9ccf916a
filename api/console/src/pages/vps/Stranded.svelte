<!-- For each host that does not report on its servers: how many they are, and the button that takes them over. -->
<script lang="ts">
  import { words } from '../../words';
  import { getAll } from '../../lib/all';
  import { query, type Params } from '../../lib/api';
  import { Polled } from '../../state/polled.svelte';
  import Act from '../../components/Act.svelte';
  import type { Vps } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { mayAct } from '../compute/writes';
  import { forms } from './asked.svelte';
  import { fits, fitting, stranded } from './health';

  const { filter }: { filter: Params } = $props();

  const say = words.vps;
  const lost = new Polled<Vps[]>(() => `/vps${query({ ...filter, state: 'unknown' })}`, { fetch: getAll });
  $effect(() => lost.follow());
</script>

{#each stranded(lost.value ?? []) as { host, servers } (host.id)}
  {@const able = fitting('takeOver', servers)}
  {@const without = servers.filter((vps) => !fits('takeOver', vps)).length}
  <Remark tone="bad">
    <div>
      <p>
        <strong>
          {say.hostDown(host.name, servers.length, new Set(servers.map(({ partition }) => partition)).size)}
        </strong>
        {without > 0 ? say.withoutPoint(without) : ''}
      </p>
      {#if able.length > 0 && mayAct('vps.takeover')}<Act
          kind="main"
          onclick={() => (forms.open = { form: 'takeover', servers: able })}
        >
          {say.several.takeOver(able.length)}
        </Act>{/if}
    </div>
  </Remark>
{/each}

<style>
  div {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 8px 24px;
  }

  p {
    flex: 1 1 300px;
  }
</style>
