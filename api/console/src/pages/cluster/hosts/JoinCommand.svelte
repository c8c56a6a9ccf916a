<!-- The command for the new machine, until that machine has joined. -->
<script lang="ts">
  import { words } from '../../../words';
  import { copyText } from '../../../lib/clipboard';
  import { duration } from '../../../lib/countdown';
  import { clock } from '../../../state/clock.svelte';
  import { hosts } from '../../../state/cluster.svelte';
  import { joinCommand, type NewHost } from './hosts';

  interface Props {
    host: NewHost;
    /** It is null if the browser cannot make a token, which must then be printed on a host. */
    token: string | null;
    /** When the token expires, by the host's clock. */
    until: number;
    onclose: () => void;
  }

  const { host, token, until, onclose }: Props = $props();

  const texts = words.hosts;
  let copied = $state<string | null>(null);

  const via = $derived(hosts.cluster?.hosts.find((member) => member.this)?.address ?? '');
  const command = $derived(`${joinCommand(host, via)} &&\n${texts.then}`);
  const joined = $derived(hosts.cluster?.hosts.some(({ name }) => name === host.name) ?? false);
  const left = $derived(until - clock.now);

  async function copy(text: string): Promise<void> {
    copied = (await copyText(text)) ? text : null;
  }
</script>

<div class="steps">
  {#if joined}
    <p role="status" class="joined">{texts.joined(host.name)}</p>
  {:else}
    {#if token === null}
      <p>{texts.byCommand}</p>
      <pre><code>{texts.issue}</code></pre>
      <p>{texts.byCommandThen(host.name)}</p>
    {:else}
      <p>{texts.run(host.name)}</p>
    {/if}
    <pre><code>{command}</code></pre>
    {#if token !== null}
      <p>{texts.asks}</p>
      <pre><code>{token}</code></pre>
      <p class="dim small tabular">{left > 0 ? texts.secret(duration(left)) : texts.expired}</p>
    {/if}
    <p role="status">{texts.waiting(host.name)}</p>
  {/if}
  <div class="buttons">
    {#if !joined}<button type="button" class="button" onclick={() => copy(command)}>
        {copied === command ? words.copied : texts.copy}
      </button>{/if}
    {#if !joined && token !== null}<button type="button" class="button" onclick={() => copy(token)}>
        {copied === token ? words.copied : texts.copyToken}
      </button>{/if}
    <button type="button" class="button main" onclick={onclose}>{texts.done}</button>
  </div>
</div>

<style>
  .steps {
    display: grid;
    gap: 12px;
  }

  pre {
    margin: 0;
    padding: 12px;
    border: 1px solid var(--line);
    border-radius: var(--round);
    background: var(--bg);
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }

  .joined {
    color: var(--good);
    font-weight: 600;
  }

  .buttons {
    display: flex;
    flex-wrap: wrap;
    justify-content: flex-end;
    gap: 8px;
  }
</style>
