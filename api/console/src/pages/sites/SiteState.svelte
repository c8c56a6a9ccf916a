<!-- The state of a pairing. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Site } from '../compute/dto';
  import State from '../compute/State.svelte';

  const { state }: Pick<Site, 'state'> = $props();

  /** Each state of a pairing borrows the colour of a server's state. */
  const LIKE = {
    connected: 'answering',
    paired: 'answering',
    unreachable: 'failed',
    invited: 'starting',
    unpaired: 'stopped',
  } as const;
</script>

<State state={LIKE[state]} text={words.sites.states[state]} />
