<!-- The programs that were found, and the ports to watch. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { SetupFacts } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { formatPorts, readPorts } from '../../protection/firewall/fields';
  import type { Ports } from '../../protection/firewall/settings';
  import TextSetting from '../../protection/firewall/TextSetting.svelte';

  interface Props {
    listeners: SetupFacts['listeners'];
    ports: Ports[];
    onchange: (ports: Ports[]) => void;
  }

  const { listeners, ports, onchange }: Props = $props();

  const texts = words.setup.phones;
</script>

<p>{listeners.length > 0 ? texts.found : texts.none}</p>
{#if listeners.length > 0}
  <ul>
    {#each listeners as { port, protocol, program } (`${protocol}${port}${program}`)}
      <li>
        <strong>{program === null ? texts.unknown : safeText(program)}</strong>
        <span class="dim">{texts.port(port, protocol.toUpperCase())}</span>
      </li>
    {/each}
  </ul>
{/if}

<TextSetting
  name={words.firewall.fields.sipPorts}
  about={texts.ports}
  right={words.firewall.right.sipPorts}
  value={ports}
  read={readPorts}
  show={formatPorts}
  {onchange}
/>

<style>
  ul {
    margin-block: 8px 16px;
  }

  p {
    margin-bottom: 16px;
  }

  p:has(+ ul) {
    margin-bottom: 0;
  }

  li {
    padding-block: 4px;
  }
</style>
