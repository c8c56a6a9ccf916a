<!-- Says that a server's trunks are off or allow only domestic calls, and switches them on. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { questions } from '../../state/questions.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import type { Server } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { runAction, mayAct } from '../compute/writes';

  const { server }: { server: Server } = $props();

  const texts = $derived(server.trunks === 'home' ? words.servers.homeOnly : words.servers);

  async function switchOn(): Promise<void> {
    const title = words.compute.named(texts.trunksOn, server.name);
    if (!(await questions.ask({ title, text: texts.trunksOnText, yes: texts.trunksOn }))) return;
    await runAction(server.name, words.compute.saved(server.name), () =>
      api.write('PATCH', `/vps/${server.id}`, { trunks: 'on' }),
    );
  }
</script>

<Remark>
  {texts.trunksOff}
  {#if mayAct('vps.edit')}<ActionButton kind="small" onclick={switchOn}>{texts.trunksOn}</ActionButton>{/if}
</Remark>
