<!-- The dashboard before the first attack, with a command that triggers one. -->
<script lang="ts">
  import { words } from '../words';
  import { copyText } from '../lib/clipboard';
  import { scannerCommand } from '../lib/scanner-command';
  import { hosts } from '../state/cluster.svelte';
  import Logo from './Logo.svelte';

  let copied = $state(false);

  const allHosts = $derived(hosts.cluster?.hosts ?? []);
  const target = $derived((allHosts.find((host) => host.this) ?? allHosts[0])?.address ?? null);
  const command = $derived(scannerCommand(target));

  async function copy(): Promise<void> {
    copied = await copyText(command);
  }
</script>

<section>
  <Logo size={40} />
  <h2>{words.dashboard.quietTitle(allHosts.length)}</h2>
  <p>{words.dashboard.quiet}</p>
  <pre><code>{command}</code></pre>
  <p>
    <button type="button" class="button small" onclick={copy}>{copied ? words.copied : words.copy}</button>
  </p>
  <p class="dim">{words.dashboard.quietAfter}</p>
</section>

<style>
  section {
    max-width: 720px;
    margin-top: 40px;
    color: var(--accent);
  }

  h2 {
    margin-top: 16px;
    font-size: 16px;
    color: var(--ink);
  }

  p {
    margin-top: 8px;
    color: var(--ink);
  }

  p.dim {
    color: var(--dim);
  }

  pre {
    margin: 12px 0 0;
    padding: 12px 16px;
    border: 1px solid var(--line);
    border-radius: var(--round);
    background: var(--panel);
    color: var(--ink);
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
</style>
