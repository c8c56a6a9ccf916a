<!--
  The network devices of this host that are not watched, with the configuration line that would
  watch them.
-->
<script lang="ts">
  import { words } from '../../../words';
  import { copyText } from '../../../lib/clipboard';
  import type { SetupFacts } from '../../../lib/dto';
  import { deviceLine } from './plan';

  const { devices }: { devices: SetupFacts['devices'] } = $props();

  const texts = words.setup.devices;
  const line = $derived(deviceLine(devices));
  const unwatched = $derived(devices.filter((device) => !device.watched));

  let copied = $state(false);
</script>

<p>{unwatched.length === 0 ? texts.all : texts.some(unwatched.length)}</p>
<ul>
  {#each devices as { name, addresses, watched } (name)}
    <li>
      <span class="mono name">{name}</span>
      <span class="mono dim addresses">{addresses.join(', ')}</span>
      <span class={watched ? 'good' : 'warn'}>{watched ? texts.watched : texts.unwatched}</span>
    </li>
  {/each}
</ul>
{#if unwatched.length > 0}
  <p>{texts.how}</p>
  <div class="line">
    <code>{line}</code>
    <button type="button" class="button small" onclick={async () => (copied = await copyText(line))}>
      {copied ? words.copied : words.copy}
    </button>
  </div>
  <p class="dim">{texts.leaveOut}</p>
{/if}

<style>
  ul {
    margin-block: 12px 16px;
  }

  li {
    display: flex;
    flex-wrap: wrap;
    gap: 2px 16px;
    padding-block: 8px;
    border-top: 1px solid var(--line);
  }

  .name {
    min-width: 96px;
    font-weight: 600;
  }

  .addresses {
    flex: 1;
    overflow-wrap: anywhere;
  }

  .good {
    color: var(--good);
  }

  .warn {
    color: var(--warn-text);
  }

  .line {
    display: flex;
    align-items: center;
    justify-content: space-between;
    gap: 8px;
    margin-block: 8px;
    padding: 6px 6px 6px 12px;
    border: 1px solid var(--line);
    border-radius: var(--round);
    background: var(--panel);
  }

  code {
    overflow-wrap: anywhere;
  }
</style>
