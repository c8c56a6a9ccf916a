<!-- What can be done with the ticked servers. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Selection } from '../../state/selection.svelte';
  import { may } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Selected from '../../components/Selected.svelte';
  import type { Vps } from '../compute/dto';
  import { forms } from './asked.svelte';
  import { fitting, type Verb } from './health';
  import { power } from './several';

  const { selection, picked }: { selection: Selection; picked: readonly Vps[] } = $props();

  const say = words.vps;
  const verbs = $derived(
    (['start', 'stop', 'restart', 'takeOver'] as const).filter((verb) =>
      may(verb === 'takeOver' ? 'vps.takeover' : 'vps.operate'),
    ),
  );

  async function run(verb: Verb, servers: Vps[]): Promise<void> {
    if (verb === 'takeOver') forms.open = { form: 'takeover', servers };
    else if (await power(verb, servers)) selection.clear();
  }
</script>

<Selected {selection} count={picked.length}>
  {#each verbs as verb (verb)}
    {@const servers = fitting(verb, picked)}
    <Act kind="small" refused={servers.length === 0 ? say.fitsNone : null} onclick={() => run(verb, servers)}>
      {say[verb]}{servers.length === picked.length ? '' : ` (${servers.length})`}
    </Act>
  {/each}
</Selected>
