<!-- The blocked user agents, as tags that lead to their attacks. -->
<script lang="ts">
  import X from '@lucide/svelte/icons/x';
  import { words } from '../../../words';
  import { safeText } from '../../../lib/text';
  import Setting from './Setting.svelte';

  const { agents, onchange }: { agents: string[]; onchange: (agents: string[]) => void } = $props();

  const MOST = 128;
  const LONGEST = 256;

  let text = $state('');
  let error = $state<string | null>(null);
  let input: HTMLInputElement | undefined;

  const id = $props.id();
  const attacks = (agent: string) => `/attacks?q=${encodeURIComponent(`agent:"${agent}"`)}`;

  function add(): void {
    const agent = text.trim();
    if (agent === '') return;
    if (safeText(agent) !== agent && agent.length <= 200) error = words.firewall.agents.invisible;
    else if (agents.length === MOST) error = words.firewall.agents.full(MOST);
    else {
      if (!agents.includes(agent)) onchange([...agents, agent]);
      text = '';
    }
  }

  function key(event: KeyboardEvent): void {
    if (event.key !== 'Enter') return;
    event.preventDefault();
    add();
  }

  function remove(agent: string): void {
    onchange(agents.filter((other) => other !== agent));
    input?.focus();
  }
</script>

<Setting name={words.firewall.fields.userAgents} about={words.firewall.about.userAgents} {error} control={id}>
  {#if agents.length > 0}
    <ul>
      {#each agents as agent (agent)}
        <li>
          <a class="mono" href={attacks(agent)} title={words.firewall.agents.attacks}>{safeText(agent)}</a>
          <button
            type="button"
            aria-label={words.firewall.remove(safeText(agent))}
            onclick={() => remove(agent)}
          >
            <X size={14} strokeWidth={1.75} />
          </button>
        </li>
      {/each}
    </ul>
  {/if}
  <div class="add">
    <input
      {id}
      class="field mono"
      autocomplete="off"
      autocapitalize="off"
      spellcheck="false"
      maxlength={LONGEST}
      placeholder={words.firewall.agents.hint}
      aria-describedby="{id}-about {id}-wrong"
      aria-invalid={error !== null}
      bind:value={text}
      bind:this={input}
      oninput={() => (error = null)}
      onkeydown={key}
      onblur={add}
    />
    <button type="button" class="button" onclick={add}>{words.firewall.add}</button>
  </div>
</Setting>

<style>
  ul {
    display: flex;
    flex-wrap: wrap;
    gap: 6px;
    margin-bottom: 8px;
  }

  li {
    display: flex;
    align-items: center;
    min-width: 0;
    border: 1px solid var(--line-strong);
    border-radius: var(--round);
    background: var(--panel);
  }

  a {
    padding: 3px 0 3px 8px;
    color: var(--ink);
    text-decoration-color: var(--line-strong);
    overflow-wrap: anywhere;
  }

  a:hover {
    color: var(--accent);
  }

  li button {
    display: grid;
    flex: none;
    place-items: center;
    width: 26px;
    height: 26px;
    padding: 0;
    border: 0;
    background: none;
    color: var(--dim);
  }

  li button:hover {
    color: var(--bad);
  }

  .add {
    display: flex;
    gap: 8px;
    max-width: 420px;
  }
</style>
