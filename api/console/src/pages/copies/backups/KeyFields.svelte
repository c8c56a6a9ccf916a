<!-- The keys with which the cluster signs in at a repository's server. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Sending } from '../../../state/sending.svelte';
  import Field from '../../../components/Field.svelte';
  import LinesField from '../../../components/LinesField.svelte';
  import { KINDS, type Keys, type Kind, type Variable } from './repository';

  let { kind, sending, keys = $bindable() }: { kind: Kind; sending: Sending; keys: Keys } = $props();

  const HIDDEN: readonly Variable[] = ['AWS_SECRET_ACCESS_KEY', 'RESTIC_REST_PASSWORD'];
  const texts = words.repositories;
  const { needed, optional } = $derived(KINDS[kind]);
</script>

{#each [...needed, ...optional] as name (name)}
  {@const long = texts.hints[name]}
  {#if long === undefined}
    {@const hidden = HIDDEN.includes(name) && ({ type: 'password', autocomplete: 'new-password' } as const)}
    <Field
      {name}
      autocapitalize="off"
      {...hidden}
      label={texts.variables[name]}
      hint={optional.includes(name) ? texts.optional : ''}
      {sending}
      bind:value={() => keys[name] ?? '', (value) => (keys[name] = value)}
    />
  {:else}
    <LinesField
      {name}
      label={texts.variables[name]}
      hint={long}
      {sending}
      bind:value={() => keys[name] ?? '', (value) => (keys[name] = value)}
    />
  {/if}
{/each}
