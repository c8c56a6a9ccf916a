<!-- The network card of a server. -->
<script lang="ts">
  import { words } from '../../words';
  import { may } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Facts from '../../components/Facts.svelte';
  import type { Vps } from '../compute/dto';
  import Nothing from '../compute/Nothing.svelte';
  import Remark from '../compute/Remark.svelte';
  import { forms } from './asked.svelte';

  const { vps }: { vps: Vps } = $props();

  const say = words.vps;
</script>

{#if vps.mac === null}
  <Nothing text={say.noCard} />
{:else}
  <Facts facts={[[words.compute.network, vps.network], [words.compute.address, vps.address], [say.mac, vps.mac], [say.runningMac, vps.running_mac]]} />
  {#if vps.running_mac !== null && vps.running_mac !== vps.mac}<Remark>{say.macDiffers(vps.running_mac)}</Remark>{/if}
  <p class="dim">{say.macKept}</p>
  {#if may('vps.edit')}<p><Act onclick={() => (forms.open = { form: 'mac', vps })}>{say.changeMac}</Act></p>{/if}
{/if}

<style>
  p {
    margin-top: 16px;
  }
</style>
