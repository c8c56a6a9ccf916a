<!-- What keeps a server from harming its neighbours: its limits and its address filter. -->
<script lang="ts">
  import { words } from '../../../words';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Section from '../../../components/Section.svelte';
  import type { Server } from '../../compute/dto';
  import { mayAct } from '../../compute/writes';
  import Filter from './Filter.svelte';
  import { limitsOf, shownLimit } from './limits';
  import LimitsForm from './LimitsForm.svelte';

  const { server }: { server: Server } = $props();

  const texts = words.limits;
  let editing = $state(false);
</script>

<div class="limits">
  <Section title={texts.limits}>
    {#snippet actions()}{#if mayAct('vps.edit')}<ActionButton kind="small" onclick={() => (editing = true)}>
          {texts.changeLimits}
        </ActionButton>{/if}{/snippet}
    <div class="facts">
      <Facts
        facts={limitsOf(server.engine).map((limit) => [
          texts.names[limit],
          server.engine === 'qemu' && limit === 'disk_bytes' && server[limit] === null
            ? texts.asItsImage
            : shownLimit(limit, server[limit]),
        ])}
      />
    </div>
  </Section>
  <Filter {server} />
</div>

{#if editing}<LimitsForm {server} onclose={() => (editing = false)} />{/if}

<style>
  .limits {
    max-width: 860px;
  }

  .facts {
    margin-top: -12px;
  }
</style>
