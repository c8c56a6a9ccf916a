<!-- One host: whether it answers, and whether its firewall blocks. -->
<script lang="ts">
  import { words } from '../words';
  import { isResponding } from '../lib/cluster';
  import { fullTime, shortTime } from '../lib/format';
  import type { FirewallMode, Host } from '../lib/dto';
  import { clock } from '../state/clock.svelte';

  const { host }: { host: Host } = $props();

  const texts = words.cluster;
  const FIREWALLS: Record<FirewallMode, string> = {
    enforcing: texts.blocking,
    'watch-only': texts.watchOnly,
    failing: texts.failing,
    unknown: texts.unknownFirewall,
  };
  /** A healthy host is a few entries behind at times. */
  const FAR_BEHIND = 100;

  const silent = $derived(!isResponding(host));
  const state = $derived.by(() => {
    if (host.unknown_since !== null) return texts.unknownSince(shortTime(host.unknown_since, clock.now));
    if (host.witness && !silent) return words.cluster.witness;
    return silent
      ? texts.noAnswer
      : FIREWALLS[host.firewall.mode] + ((host.lag ?? 0) > FAR_BEHIND ? `, ${texts.catchingUp}` : '');
  });
  const explanation = $derived.by(() => {
    if (host.unknown_since === null)
      return (!silent && words.original === '' && host.firewall.reason) || undefined;
    return host.last_heard_ms === null ? texts.neverHeard : texts.lastHeard(fullTime(host.unknown_since));
  });
</script>

<li data-state={silent ? 'silent' : host.firewall.mode} title={explanation}>
  <a class="mono" href="/hosts/{host.id}">{host.name}</a>
  <span class="small nowrap">{state}</span>
</li>

<style>
  li {
    display: grid;
    min-width: 104px;
    padding: 3px 12px 6px;
    border: 1px solid var(--line);
    border-radius: var(--round);
    background: var(--panel);
    color: var(--warn-text);
  }

  a {
    color: var(--ink);
    font-weight: 600;
    line-height: 24px;
    text-decoration-color: var(--line-strong);
  }

  [data-state='enforcing'] {
    color: var(--good);
  }

  [data-state='failing'],
  [data-state='silent'] {
    border: 1px dashed;
    color: var(--bad);
  }
</style>
