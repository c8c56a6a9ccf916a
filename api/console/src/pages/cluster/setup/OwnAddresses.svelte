<!-- Addresses that are never to be blocked: the user's own, and those of the user's company. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { SetupFacts } from '../../../lib/dto';
  import { isNetwork, networksIn } from '../../protection/firewall/network';
  import RadioGroup from '../../../components/RadioGroup.svelte';
  import type { Answers } from './plan';

  interface Props {
    facts: SetupFacts | null;
    answers: Answers;
    onchange: (part: Partial<Answers>) => void;
  }

  const { facts, answers, onchange }: Props = $props();

  const texts = words.setup.own;
  const id = $props.id();

  const caller = $derived(facts?.caller ?? null);
  const invalidNetwork = $derived(
    networksIn(answers.networks).find((network) => !isNetwork(network)) ?? null,
  );
</script>

{#if caller !== null}
  {#if facts?.caller_spared}<p>{texts.spared(caller)}</p>
  {:else}
    <fieldset>
      <legend>{texts.self(caller)}</legend>
      <RadioGroup
        options={[
          { value: 'yes', ...texts.yes },
          { value: 'no', ...texts.no },
        ]}
        value={answers.self ? 'yes' : 'no'}
        onchange={(value) => onchange({ self: value === 'yes' })}
      />
    </fieldset>
  {/if}
{/if}

<label for={id}>{texts.networks}</label>
<p id="{id}-about" class="dim">{texts.about}</p>
<textarea
  {id}
  class="field mono"
  rows="4"
  spellcheck="false"
  autocapitalize="off"
  placeholder="203.0.113.0/24"
  aria-describedby="{id}-about {id}-wrong"
  aria-invalid={invalidNetwork !== null}
  value={answers.networks}
  oninput={({ currentTarget }) => onchange({ networks: currentTarget.value })}></textarea>
<p id="{id}-wrong" class="wrong" role="alert">{invalidNetwork === null ? '' : texts.wrong(invalidNetwork)}</p>

<style>
  fieldset {
    margin-bottom: 20px;
  }

  legend,
  label {
    padding: 0;
    font-weight: 600;
  }

  legend {
    margin-bottom: 6px;
  }

  label {
    display: block;
    margin-top: 12px;
  }

  textarea {
    max-width: 420px;
    margin-top: 6px;
    resize: vertical;
  }

  .wrong {
    color: var(--bad);
    overflow-wrap: anywhere;
  }
</style>
