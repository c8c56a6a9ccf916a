<!-- When an entry ends: never, after a preset duration, or at a custom time. -->
<script lang="ts">
  import { words } from '../../../words';
  import { clock } from '../../../state/clock.svelte';

  let { value = $bindable() }: { value: string | null } = $props();

  const OWN = 'own';
  const DAY_MS = 86_400_000;
  const id = $props.id();
  const lengths = Object.entries(words.lists.until.after);
  let choice = $state(value === null ? '' : OWN);

  function choose(): void {
    if (choice === '') value = null;
    else value = new Date(clock.read() + (choice === OWN ? DAY_MS : Number(choice) * 1000)).toISOString();
  }

  /** The value of a `datetime-local` field: the time without its zone. */
  function local(text: string): string {
    const at = new Date(text);
    return new Date(at.getTime() - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
  }
</script>

<div class="until">
  <div>
    <label for="{id}-choice">{words.lists.form.until}</label>
    <select id="{id}-choice" class="field" bind:value={choice} onchange={choose}>
      <option value="">{words.lists.until.never}</option>
      {#each lengths as [seconds, text] (seconds)}<option value={seconds}>{text}</option>{/each}
      <option value={OWN}>{words.lists.until.own}</option>
    </select>
  </div>
  {#if choice === OWN && value !== null}
    <div>
      <label for="{id}-time">{words.lists.until.time}</label>
      <input
        id="{id}-time"
        class="field"
        type="datetime-local"
        value={local(value)}
        onchange={({ currentTarget }) =>
          currentTarget.value !== '' && (value = new Date(currentTarget.value).toISOString())}
      />
    </div>
  {/if}
</div>

<style>
  .until {
    display: flex;
    flex-wrap: wrap;
    gap: 12px;
  }

  .until > div {
    flex: 1 1 160px;
  }
</style>
