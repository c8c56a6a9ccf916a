<!-- The state of a server; while it stops, the time that it has left. -->
<script lang="ts">
  import { words } from '../../words';
  import { duration } from '../../lib/countdown';
  import { clock } from '../../state/clock.svelte';
  import type { Alert } from '../../lib/dto';
  import { showsPast } from '../../state/past.svelte';
  import type { Vps } from '../compute/dto';
  import State from '../compute/State.svelte';
  import { forms } from './asked.svelte';
  import { lampOf } from './health';

  const { vps, alerts }: { vps: Vps; alerts: readonly Alert[] } = $props();

  const deadline = $derived(forms.deadlines[vps.id]);
</script>

<!-- No space follows the state: it may end a sentence. -->
<State
  {...lampOf(vps, alerts)}
/>{#if !showsPast() && vps.state === 'stopping' && deadline !== undefined && deadline > clock.now}
  <div class="dim small figures nowrap" role="timer">
    {words.vps.forcedIn(duration(deadline - clock.now))}
  </div>
{/if}
