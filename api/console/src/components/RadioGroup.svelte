<!-- A choice of one among a few, each with a sentence that says what it means. -->
<script lang="ts" generics="Value extends string">
  interface Props {
    options: readonly { value: Value; name: string; about: string }[];
    value: Value | null;
    onchange: (value: Value) => void;
  }

  const { options, value, onchange }: Props = $props();

  const id = $props.id();
</script>

<div class="options">
  {#each options as option (option.value)}
    <label class:chosen={option.value === value}>
      <input
        type="radio"
        name={id}
        value={option.value}
        checked={option.value === value}
        aria-describedby="{id}-{option.value}"
        onchange={() => onchange(option.value)}
      />
      <span class="name">{option.name}</span>
      <span id="{id}-{option.value}" class="about dim">{option.about}</span>
    </label>
  {/each}
</div>

<style>
  .options {
    display: grid;
    gap: 4px;
    max-width: 620px;
  }

  /* This selector must win over the rule for labels in a dialog's form. */
  .options label {
    display: grid;
    grid-template-columns: 16px minmax(0, 1fr);
    gap: 0 10px;
    margin: 0;
    padding: 8px 10px;
    border: 1px solid transparent;
    border-radius: var(--round);
    font-weight: 400;
    cursor: pointer;
  }

  .options label:hover {
    border-color: var(--line-strong);
  }

  .options .chosen {
    border-color: var(--line);
    background: var(--accent-wash);
  }

  input {
    width: 16px;
    height: 16px;
    margin: 2px 0 0;
  }

  .name {
    font-weight: 600;
  }

  .about {
    grid-column: 2;
  }

  .chosen .about {
    color: var(--ink);
  }
</style>
