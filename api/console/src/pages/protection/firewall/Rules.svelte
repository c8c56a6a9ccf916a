<!-- Each rule with what it finds: off, observed or enforced. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Rule } from '../../../lib/dto';
  import { modesOf, RULE_GROUPS, type RuleMode, type Settings } from './settings';

  const { rules, onchange }: { rules: Settings['rules']; onchange: (part: Partial<Settings>) => void } =
    $props();

  const id = $props.id();
  const groups = Object.entries(RULE_GROUPS) as [keyof typeof RULE_GROUPS, readonly Rule[]][];

  function choose(rule: Rule, mode: RuleMode): void {
    onchange({ rules: { ...rules, [rule]: mode } });
  }
</script>

<p class="dim lead">{words.firewall.rulesAbout}</p>

{#each groups as [group, members] (group)}
  <section aria-labelledby="{id}-{group}">
    <h2 id="{id}-{group}">{words.firewall.ruleGroups[group]}</h2>
    {#each members as rule (rule)}
      <fieldset>
        <legend class="unseen">{words.rules[rule]}</legend>
        <div class="what">
          <a class="name" href="/attacks?q=rule:{rule}" title={words.firewall.ruleAttacks}>
            {words.rules[rule]}
          </a>
          <p class="dim">{words.firewall.finds[rule]}</p>
        </div>
        <div class="modes">
          {#each modesOf(rule) as mode (mode)}
            <label class={mode} class:chosen={rules[rule] === mode}>
              <input
                type="radio"
                name="{id}-{rule}"
                value={mode}
                checked={rules[rule] === mode}
                onchange={() => choose(rule, mode)}
              />
              {words.firewall.ruleModes[mode]}
            </label>
          {/each}
        </div>
      </fieldset>
    {/each}
  </section>
{/each}

<style>
  .lead {
    max-width: 80ch;
    padding-block: 14px 4px;
  }

  section {
    margin-top: 20px;
  }

  h2 {
    padding-bottom: 8px;
  }

  fieldset {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    justify-content: space-between;
    gap: 6px 24px;
    padding: 8px 0;
    border-top: 1px solid var(--line);
  }

  .what {
    flex: 1 1 320px;
    min-width: 0;
  }

  .name {
    display: inline-block;
    color: var(--ink);
    font-weight: 600;
    text-decoration-color: var(--line-strong);
  }

  .name::first-letter {
    text-transform: uppercase;
  }

  .name:hover {
    color: var(--accent);
  }

  .modes {
    display: flex;
    flex: none;
    border: 1px solid var(--line-strong);
    border-radius: var(--round);
    background: var(--panel);
  }

  label {
    position: relative;
    display: grid;
    place-items: center;
    min-width: 84px;
    min-height: 30px;
    padding-inline: 10px;
    border-radius: 5px;
    cursor: pointer;
  }

  label:hover {
    color: var(--accent);
  }

  /* The whole label acts as the button, while the hidden radio button handles the keyboard. */
  input {
    position: absolute;
    inset: 0;
    width: 100%;
    height: 100%;
    margin: 0;
    opacity: 0;
    cursor: pointer;
  }

  label:has(:focus-visible) {
    outline: 2px solid var(--accent);
    outline-offset: 1px;
  }

  .chosen {
    background: var(--accent-wash);
    color: var(--ink);
    font-weight: 600;
  }

  .chosen.enforce {
    background: var(--accent);
    color: var(--on-accent);
  }

  .chosen.off {
    background: var(--line);
  }
</style>
