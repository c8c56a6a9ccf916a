<!-- The hook that moves the addresses of a network to another host. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Sending } from '../../../state/sending.svelte';
  import Field from '../../../components/Field.svelte';

  let {
    value = $bindable(),
    isRouted,
    sending,
  }: { value: string; isRouted: boolean; sending: Sending } = $props();

  const texts = words.storage;
</script>

<Field
  name="on_move"
  autocapitalize="off"
  label={texts.hook}
  hint="{texts.hookHint} {isRouted ? texts.noHookButBgp : texts.noHook}"
  {sending}
  bind:value
/>
