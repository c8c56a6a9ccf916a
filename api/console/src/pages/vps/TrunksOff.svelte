<!-- Says that a server's trunks are off or serve only its home, and switches them on. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { questions } from '../../state/questions.svelte';
  import Act from '../../components/Act.svelte';
  import type { Vps } from '../compute/dto';
  import Remark from '../compute/Remark.svelte';
  import { act, mayAct } from '../compute/writes';

  const { vps }: { vps: Vps } = $props();

  const say = $derived(vps.trunks === 'home' ? words.vps.homeOnly : words.vps);

  async function switchOn(): Promise<void> {
    const title = words.compute.named(say.trunksOn, vps.name);
    if (!(await questions.ask({ title, text: say.trunksOnText, yes: say.trunksOn }))) return;
    await act(vps.name, words.compute.saved(vps.name), () =>
      api.write('PATCH', `/vps/${vps.id}`, { trunks: 'on' }),
    );
  }
</script>

<Remark>
  {say.trunksOff}
  {#if mayAct('vps.edit')}<Act kind="small" onclick={switchOn}>{say.trunksOn}</Act>{/if}
</Remark>
