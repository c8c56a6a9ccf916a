<!-- The request of an audit record, and its changes field by field. -->
<script lang="ts">
  import { words } from '../../words';
  import type { AuditRecord } from '../../lib/dto';
  import { safeText } from '../../lib/text';
  import { may } from '../../state/session.svelte';
  import Facts from '../../components/Facts.svelte';

  const { record }: { record: AuditRecord } = $props();

  const texts = words.audit;
  /** An import has up to a thousand changes, of which only these are shown. */
  const SHOWN = 50;
  const joined = (...parts: (string | number | null)[]) => parts.filter((part) => part !== null).join(' ');
</script>

{#if record.changes.length > 0}
  <div class="changes" role="table" aria-label={texts.changes}>
    <div role="row" class="dim small">
      {#each [texts.changes, texts.before, texts.after] as name (name)}<span role="columnheader">
          {name}
        </span>{/each}
    </div>
    {#each record.changes.slice(0, SHOWN) as { field, before, after }, index (index)}
      <div role="row" class="mono">
        {#each [field, before, after] as text, column (column)}<bdi role="cell">
            {text
              ? text
                  .split(/(?<=[\s,])/)
                  .map(safeText)
                  .join('')
              : '–'}
          </bdi>{/each}
      </div>
    {/each}
  </div>
  {#if record.changes.length > SHOWN}<p class="dim small">{texts.more(record.changes.length - SHOWN)}</p>{/if}
{/if}
<Facts
  facts={[
    [texts.action, record.action],
    [words.titles.customers, record.partitions.join(', ')],
    [texts.host, record.host.name || record.host.id],
    [texts.request, joined(record.method, record.path)],
    [texts.result, joined(record.http_status, record.error_code)],
    [texts.kinds.token, record.actor.token_id && `plsd_${record.actor.token_id}`],
    [texts.requestId, record.request_id],
    [texts.targets, record.targets.map(({ type, name }) => `${type} ${name}`).join(', ')],
    [words.blocks.userAgent, record.user_agent],
    [texts.seal, record.sealed ? texts.sealedHelp : texts.unsealedHelp],
  ]}
/>
{#if may('log.read')}<p>
    <a href="/events?since={record.seq}&until={record.seq}&open={record.seq}">{texts.events}</a>
  </p>{/if}

<style>
  .changes {
    max-width: 880px;
  }

  .changes,
  p {
    padding-top: 12px;
  }

  [role='row'] {
    display: grid;
    grid-template-columns: repeat(3, minmax(0, 1fr));
    gap: 12px;
    padding-block: 3px;
    border-bottom: 1px solid var(--line);
  }
</style>
