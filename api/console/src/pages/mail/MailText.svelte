<!--
  Subject and text of a mail. Its HTML has inline styles, which the content-security policy forbids.
-->
<script lang="ts">
  import type { components } from '$openapi';
  import { Resource } from '../../state/resource.svelte';
  import Loading from '../../components/Loading.svelte';
  import Sheet from './Sheet.svelte';

  const { path }: { path: string } = $props();

  const letter = new Resource<components['schemas']['Letter']>(() => path);
  $effect(() => letter.follow());
</script>

<Loading resource={letter} />
{#if letter.value !== null}<Sheet title={letter.value.subject} text={letter.value.text} />{/if}
