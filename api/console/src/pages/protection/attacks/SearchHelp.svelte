<!--
  Explains the search syntax. A click adds an example, which is taken from an attack in the list.
-->
<script lang="ts">
  import { words } from '../../../words';
  import type { Attack } from '../../../lib/dto';
  import { hosts } from '../../../state/cluster.svelte';
  import { route } from '../../../state/route.svelte';
  import { term, withWord } from './query';

  const { sample }: { sample: Attack | null } = $props();

  const { help } = words.attackLog;
  const query = $derived(route.params.get('q') ?? '');
  const examples = $derived([
    { word: term('from', sample?.source ?? '192.0.2.0/24'), text: help.from },
    { word: term('to', sample?.victim ?? '198.51.100.'), text: help.to },
    { word: term('endpoint', sample?.victim_name || 'none'), text: help.endpoint },
    { word: term('customer', sample?.victim_customer || 'none'), text: help.customer },
    { word: term('agent', 'Elite PBX'), text: help.agent },
    { word: term('account', '100'), text: help.account },
    { word: term('type', sample?.type ?? 'INVITE'), text: help.type },
    { word: term('rule', sample?.rule ?? 'sweep'), text: help.rule },
    { word: term('country', sample?.country ?? 'PL'), text: help.country },
    ...(hosts.cluster?.hosts ?? [])
      .slice(0, 1)
      .map(({ name }) => ({ word: term('host', name), text: help.host })),
    { word: `-${term('agent', 'sipsak')}`, text: help.not },
  ]);
</script>

<details>
  <summary class="dim small">{help.title}</summary>
  <p class="dim small">{help.lead}</p>
  <ul>
    {#each examples as { word, text } (word)}
      <li>
        <a class="mono" href={route.with({ q: withWord(query, word), open: null })}>{word}</a>
        <span class="dim small">{text}</span>
      </li>
    {/each}
  </ul>
</details>

<style>
  summary {
    width: fit-content;
    cursor: pointer;
  }

  p {
    padding-block: 8px 4px;
  }

  ul {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(100%, 360px), 1fr));
    gap: 4px 24px;
    padding-bottom: 8px;
  }

  a {
    overflow-wrap: anywhere;
  }
</style>
