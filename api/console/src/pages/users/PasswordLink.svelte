<!-- The link with which a user sets a password, if the answer has one. -->
<script lang="ts">
  import { words } from '../../words';
  import type { UserWritten } from '../../lib/dto';
  import { shortTime } from '../../lib/format';
  import { visible } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';
  import ShownOnce from '../../components/ShownOnce.svelte';

  const { written, onclose }: { written: UserWritten | null; onclose: () => void } = $props();
</script>

{#if written?.link}
  <ShownOnce title={words.users.link(visible(written.user.email))} secret={location.origin + written.link.path} {onclose}>
    <p>{words.users.linkMore(shortTime(written.link.expires_at, clock.now))}</p>
  </ShownOnce>
{/if}
