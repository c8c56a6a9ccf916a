<!--
  For each host that does not report on its servers: how many they are, and the button that takes
  them over.
-->
<script lang="ts">
  import { words } from '../../words';
  import { getAll } from '../../lib/all';
  import { query, type Params } from '../../lib/api';
  import { Polled } from '../../state/polled.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import type { Server } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { mayAct } from '../compute/writes';
  import { forms } from './open-form.svelte';
  import { fits, fitting, stranded } from './health';

  const { filter, down }: { filter: Params; down: number } = $props();

  /** More servers would take too long to fetch, and their hosts would fill the page. */
  const MAX_DOWN = 400;
  const texts = words.servers;
  const lost = new Polled<Server[]>(
    () => (down > MAX_DOWN ? null : `/vps${query({ ...filter, state: 'unknown', only: 'down' })}`),
    { fetch: getAll },
  );
  $effect(() => lost.follow());
</script>

{#if down > MAX_DOWN}<Remark tone="bad"><a href="/">{texts.manyDown(down)}</a></Remark>{/if}
{#each stranded(lost.value ?? []) as { host, servers } (host.id)}
  {@const eligible = fitting('takeOver', servers)}
  {@const without = servers.filter((server) => !fits('takeOver', server)).length}
  <Remark tone="bad">
    <div>
      <p>
        <strong>
          {texts.hostDown(
            host.name,
            servers.length,
            new Set(servers.map(({ partition: customer }) => customer)).size,
          )}
        </strong>
        {without > 0 ? texts.withoutPoint(without) : ''}
      </p>
      {#if eligible.length > 0 && mayAct('vps.takeover')}<ActionButton
          kind="main"
          onclick={() => (forms.open = { form: 'takeover', servers: eligible })}
        >
          {texts.several.takeOver(eligible.length)}
        </ActionButton>{/if}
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
