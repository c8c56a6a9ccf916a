<!-- The state of the quorum in one sentence. Without a leader, it also says what still works. -->
<script lang="ts">
  import { words } from '../../../words';
  import type { Cluster, Host } from '../../../lib/dto';
  import { quorumOf } from './quorum';

  const { cluster }: { cluster: Cluster } = $props();

  const texts = words.health;
  const list = new Intl.ListFormat(words.locale);
  const quorum = $derived(quorumOf(cluster));
  const tone = $derived(
    quorum.kind !== 'led'
      ? 'bad'
      : quorum.silent.length + quorum.behind.length > 0 || quorum.hosts === 1
        ? 'warn'
        : 'good',
  );

  const names = (members: readonly Host[]) => list.format(members.map((host) => host.name));

  const lead = $derived.by(() => {
    const { hosts, silent, behind } = quorum;
    if (quorum.kind === 'electing') return texts.electing;
    if (quorum.kind === 'halted') return texts.halted(names(silent));
    if (silent.length > 0) return texts.silent(hosts, names(silent), silent.length);
    if (behind.length > 0) return texts.behind(hosts, names(behind), behind.length);
    return hosts === 1 ? texts.alone : texts.inStep(hosts);
  });
  const more = $derived.by(() => {
    if (quorum.kind === 'electing') return texts.electingHelp;
    if (quorum.kind === 'halted') return texts.haltedHelp;
    if (quorum.hosts === 1) return texts.aloneHelp;
    return quorum.spare > 0 ? texts.survives(quorum.spare) : texts.survivesNone;
  });
</script>

<section data-tone={tone} role="status">
  <p class="lead">{lead} <span class="more">{more}</span></p>
  <p class="dim tabular">
    <a href="/events" title={texts.termTitle}>{texts.facts(cluster.term, cluster.commit)}</a>
  </p>
</section>
{#if quorum.kind !== 'led'}
  <div class="still">
    <div>
      <h2>{texts.stillWorks}</h2>
      <ul>
        {#each texts.works as text (text)}<li>{text}</li>{/each}
      </ul>
    </div>
    <div>
      <h2>{texts.waits}</h2>
      <ul>
        {#each texts.waiting as text (text)}<li>{text}</li>{/each}
      </ul>
    </div>
  </div>
{/if}

<style>
  section {
    margin-block: 24px 28px;
    padding-inline-start: 16px;
    border-inline-start: 3px solid var(--good);
  }

  section[data-tone='warn'] {
    border-color: var(--warn);
  }

  section[data-tone='bad'] {
    border-color: var(--bad);
  }

  .lead {
    max-width: 34em;
    font-size: 22px;
    line-height: 30px;
    font-weight: 650;
    letter-spacing: -0.01em;
    text-wrap: pretty;
  }

  .more {
    font-weight: 400;
  }

  section .dim {
    margin-top: 4px;
  }

  section .dim a {
    color: inherit;
    text-decoration-color: var(--line-strong);
  }

  .still {
    display: flex;
    flex-wrap: wrap;
    gap: 20px 48px;
    margin-bottom: 28px;
  }

  li {
    padding-top: 4px;
  }
</style>
