<!--
  A placeholder for the empty list of servers, which says what the hosts lack for the first one.
-->
<script lang="ts">
  import { words } from '../../words';
  import { showsPast } from '../../state/past.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { may } from '../../state/session.svelte';
  import Loading from '../../components/Loading.svelte';
  import type { Templates } from '../compute/dto';
  import Missing from '../compute/Missing.svelte';
  import EmptyState from '../compute/EmptyState.svelte';

  const texts = words.servers;
  const templates = new Polled<Templates>(() => (showsPast() ? null : '/templates'));
  $effect(() => templates.follow());
</script>

<EmptyState text={texts.none} help={texts.noneHelp} />
{#if !showsPast()}<Loading resource={templates} />{/if}
{#if templates.value?.missing}
  <Missing lack={templates.value.missing} about={texts.notReady} />
  {#if may('host.read')}<p><a href="/storage">{texts.seeStorage}</a></p>{/if}
{/if}
