<!-- A new password, typed twice. -->
<script lang="ts">
  import { words } from '../words';
  import type { Sending } from '../state/sending.svelte';
  import Field from './Field.svelte';

  let {
    password = $bindable(),
    repeated = $bindable(),
    sending,
    first = false,
  }: { password: string; repeated: string; sending: Sending; first?: boolean } = $props();
</script>

<Field
  name="password"
  type="password"
  autocomplete="new-password"
  label={words.access.newPassword}
  hint={words.access.passwordHint}
  {first}
  {sending}
  bind:value={password}
/>
<Field
  name="repeated"
  type="password"
  autocomplete="new-password"
  label={words.access.repeat}
  {sending}
  bind:value={repeated}
/>
