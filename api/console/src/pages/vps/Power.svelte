<!-- The state of a server; while it stops, the time that it has left. -->
<script lang="ts">
  import { words } from '../../words';
  import { duration } from '../../lib/countdown';
  import { clock } from '../../state/clock.svelte';
  import type { Vps } from '../compute/dto';
  import State from '../compute/State.svelte';
  import { forms } from './asked.svelte';

  const { vps }: { vps: Vps } = $props();

  const deadline = $derived(forms.deadlines[vps.id]);
</script>

<State state={vps.state} />
{#if vps.state === 'stopping' && deadline !== undefined && deadline > clock.now}
  <span class="dim small figures nowrap" role="timer">{words.vps.forcedIn(duration(deadline - clock.now))}</span>
{/if}
