<!-- The state of a pairing. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Site } from '../compute/dto';
  import State from '../compute/State.svelte';

  const { state }: Pick<Site, 'state'> = $props();

  /** The states of servers whose colours fit. */
  const LIKE = {
    connected: 'answering',
    paired: 'answering',
    unreachable: 'failed',
    invited: 'starting',
    unpaired: 'stopped',
  } as const;
</script>

<State state={LIKE[state]} text={words.sites.states[state]} />
