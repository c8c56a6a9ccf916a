<!--
  The phones of one telephone system. It distinguishes a system without phones from one that is not
  monitored.
-->
<script lang="ts">
  import { words } from '../../../words';
  import type { PhoneList } from '../../../lib/dto';
  import Phones from './Phones.svelte';

  const { list, label }: { list: PhoneList | null; label: string } = $props();

  const texts = words.service;
</script>

{#if list?.items.length}
  <Phones phones={list.items} {label} />
  {#if !list.complete}<p class="dim small">{texts.incomplete}</p>{/if}
{:else if list !== null}
  <p class="dim">{list.complete ? texts.noPhones : texts.unseenPhones}</p>
{/if}
