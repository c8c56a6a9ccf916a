<!-- How many servers and named systems answer, with their phones and calls. -->
<script lang="ts">
  import { words } from '../../words';
  import type { Served, Share, Sum } from '../../lib/dashboard-service';
  import { formatNumber } from '../../lib/format';
  import { may } from '../../state/session.svelte';
  import Big from './Big.svelte';

  const { served }: { served: Served | null } = $props();

  const say = words.dashboard.service;
  const SYSTEMS = '/settings/endpoints';
  const count = ({ of, unchecked }: Share) => of + unchecked;
  const list = $derived(served !== null && count(served.servers) > 0 ? '/vps' : SYSTEMS);
</script>

{#snippet share(label: string, href: string, { answering, of, failing, unchecked }: Share)}
  <div>
    <dt>
      {label}
      {#if failing > 0}<span class="split small bad">{say.failing(failing)}</span>{/if}
      {#if of > 0 && unchecked > 0}<span class="split small">{say.unchecked(unchecked)}</span>{/if}
    </dt>
    <dd class:bad={answering < of}>
      <a {href}>
        {#if of === 0}<small>{say.unknown}</small>{:else}{formatNumber(answering)}
          <small>{say.of(of)}</small>{/if}
      </a>
    </dd>
  </div>
{/snippet}

{#snippet sum(label: string, { value, unknownFor, isAtLeast }: Sum)}
  <div>
    <dt>
      {label}
      {#if value !== null && unknownFor > 0}<span class="split small">{say.unknownFor(unknownFor)}</span>{/if}
    </dt>
    <dd>
      <a href={list}>
        {#if value === null}<small>{say.unknown}</small>{:else}{#if isAtLeast}<small>
              {say.atLeast}
            </small>{/if}
          {formatNumber(value)}{/if}
      </a>
    </dd>
  </div>
{/snippet}

<section aria-label={say.title}>
  {#if served === null}
    <p class="dim">
      {say.none}
      {#if may('settings.edit')}<a href={SYSTEMS}>{say.name}</a>{/if}
    </p>
  {:else}
    <Big>
      {#if count(served.servers) > 0}{@render share(say.servers, '/vps', served.servers)}{/if}
      {#if count(served.systems) > 0}{@render share(say.systems, SYSTEMS, served.systems)}{/if}
      {@render sum(say.phones, served.phones)}
      {@render sum(say.calls, served.calls)}
    </Big>
  {/if}
</section>

<style>
  p {
    max-width: 44ch;
  }

  small {
    font-size: 20px;
    line-height: 1;
    font-weight: 500;
    letter-spacing: 0;
  }

  .bad {
    color: var(--bad);
  }
</style>
