<!-- The state of a server; while it stops, the time that it has left. -->
<script lang="ts">
  import { words } from '../../words';
  import { duration } from '../../lib/countdown';
  import { clock } from '../../state/clock.svelte';
  import type { Alert } from '../../lib/dto';
  import { showsPast } from '../../state/past.svelte';
  import type { Server } from '../compute/dto';
  import State from '../compute/State.svelte';
  import { forms } from './open-form.svelte';
  import { statusOf } from './health';

  const { server, alerts }: { server: Server; alerts: readonly Alert[] } = $props();

  const deadline = $derived(forms.deadlines[server.id]);
</script>

<!-- No space follows the state, since it may end a sentence. -->
<State
  {...statusOf(server, alerts)}
/>{#if !showsPast() && server.state === 'stopping' && deadline !== undefined && deadline > clock.now}
  <div class="dim small tabular nowrap" role="timer">
    {words.servers.forcedIn(duration(deadline - clock.now))}
  </div>
{/if}
