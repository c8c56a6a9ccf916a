<!--
  One setting: its name and meaning at the left, its control at the right, and below that what is
  wrong with it.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';

  interface Props {
    name: string;
    about: string;
    /**
     * The control that the name labels. Without it the children are a group, which the name labels
     * too.
     */
    control?: string;
    error?: string | null;
    children: Snippet;
  }

  const { name, about, control, error = null, children }: Props = $props();

  const id = $props.id();
  const group = $derived(control === undefined);
</script>

<div
  class="setting"
  role={group ? 'group' : undefined}
  aria-labelledby={group ? `${id}-name` : undefined}
  aria-describedby={group ? `${id}-about` : undefined}
>
  <div class="what">
    {#if control === undefined}<span id="{id}-name" class="name">{name}</span>
    {:else}<label class="name" for={control}>{name}</label>{/if}
    <p id={control === undefined ? `${id}-about` : `${control}-about`} class="dim">{about}</p>
  </div>
  <div class="control">
    {@render children()}
    <p id={control === undefined ? undefined : `${control}-wrong`} class="wrong" role="alert">
      <ErrorMessage text={error ?? ''} />
    </p>
  </div>
</div>

<style>
  .setting {
    display: grid;
    grid-template-columns: minmax(0, 5fr) minmax(0, 6fr);
    gap: 8px 40px;
    padding-block: 18px;
    border-top: 1px solid var(--line);
  }

  .name {
    font-weight: 600;
  }

  .what p {
    max-width: 56ch;
    margin-top: 2px;
  }

  .control {
    min-width: 0;
  }

  .wrong {
    margin-top: 4px;
    color: var(--bad);
  }

  .wrong:empty {
    display: none;
  }

  @media (max-width: 860px) {
    .setting {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
