<!-- Whether a host answers, what its firewall really does, and whether it is being emptied. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Host } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { activityOf, unprotected, type Activity } from './hosts';

  const { host }: { host: Host } = $props();

  const texts = words.hosts;
  const ACTIVITIES: Record<Activity, string> = {
    silent: words.cluster.noAnswer,
    witness: words.cluster.witness,
    excluded: texts.excluded,
    enforcing: words.cluster.blocking,
    'watch-only': words.cluster.watchOnly,
    failing: words.cluster.failing,
    unknown: words.cluster.unknownFirewall,
  };

  const activity = $derived(activityOf(host));
  const failed = $derived(unprotected(host.protection).length);
</script>

<div data-does={activity}>{ACTIVITIES[activity]}</div>
{#if host.unknown_since !== null}<div class="dim small">
    {words.cluster.unknownSince(shortTime(host.unknown_since, clock.now))}
  </div>{/if}
{#if failed > 0}<div class="bad small">{texts.unprotected(failed)}</div>{/if}
{#if host.draining}<div class="warn small">{texts.draining}</div>{/if}
{#if host.long_lease_until !== null}<div class="warn small">
    {texts.stoppedInOrder}, {texts.leaseUntil(shortTime(host.long_lease_until, clock.now))}
  </div>{/if}

<style>
  [data-does] {
    font-weight: 600;
  }

  [data-does='enforcing'] {
    color: var(--good);
  }

  [data-does='excluded'],
  [data-does='watch-only'],
  .warn {
    color: var(--warn-text);
  }

  [data-does='silent'],
  [data-does='failing'],
  .bad {
    color: var(--bad);
  }
</style>
