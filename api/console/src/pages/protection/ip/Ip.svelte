<!-- One address: whether it is blocked, why, and what it did. -->
<script lang="ts">
  import Copy from '@lucide/svelte/icons/copy';
  import { words } from '../../../words';
  import { isAddress } from '../../../lib/address';
  import { copyText } from '../../../lib/clipboard';
  import type { Explanation, LiveEvent, Page } from '../../../lib/dto';
  import { shortTime } from '../../../lib/format';
  import { safeText } from '../../../lib/text';
  import { clock } from '../../../state/clock.svelte';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import { may } from '../../../state/session.svelte';
  import { toasts } from '../../../state/toasts.svelte';
  import PageHeader from '../../../components/PageHeader.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import type { AttackSource } from '../attacks/groups';
  import { term } from '../attacks/query';
  import { Lazy } from '../dashboard/lazy.svelte';
  import { lazyWithTexts } from '../../servers/guest/lazy';
  import Attacks from './Attacks.svelte';
  import Chain from './Chain.svelte';
  import Enforced from './Enforced.svelte';
  import Timeline from './Timeline.svelte';
  import { ticket, verdictText } from './ticket';
  import { addressIn, decisive } from './verdict';
  import Verdict from './Verdict.svelte';

  // The page is created again for each address, and stays mounted for a moment after the path
  // changes.
  const typedAddress = addressIn(route.path);
  const regionNames = new Intl.DisplayNames(words.locale, { type: 'region' });

  const polledExplanation = new Resource<Explanation>(() => `/ip/${encodeURIComponent(typedAddress)}`, {
    params: () => ({ port: route.params.get('port') }),
    changedBy,
  });
  const seen = new Resource<Page<AttackSource>>(() => '/attacks/sources', {
    params: () => ({ q: term('from', typedAddress) }),
    changedBy,
  });

  const isRight = isAddress(typedAddress);
  const explanation = $derived(polledExplanation.value);
  const address = $derived(explanation?.address ?? typedAddress);
  const history = $derived(seen.value?.items.find(({ source }) => source === address));
  const country = $derived(explanation?.country ?? history?.country ?? null);
  const about = $derived(
    [
      explanation === null || explanation.port === null ? null : words.ip.port(explanation.port),
      explanation?.server
        ? words.ip.server(safeText(explanation.server.name))
        : explanation?.system_name
          ? words.ip.system(safeText(explanation.system_name))
          : null,
      country === null ? null : (regionNames.of(country) ?? country),
      history === undefined
        ? null
        : words.ip.attacksSince(history.attacks, shortTime(history.first_at, clock.now)),
    ].filter((text) => text !== null),
  );
  let hasPhones = $state(false);
  const isUnknown = $derived(
    explanation !== null &&
      !hasPhones &&
      explanation.decision === 'free' &&
      explanation.server === null &&
      explanation.system_name === null &&
      explanation.attacks_total +
        explanation.notes_total +
        explanation.standing_total +
        explanation.blocks.length ===
        0,
  );

  // Few addresses have these parts.
  const hasBlocks = $derived(
    explanation !== null &&
      (explanation.blocks.length > 1 ||
        explanation.blocks.some(({ port, system }) => port !== null || system !== undefined)),
  );
  const blocks = new Lazy(() => import('./Blocks.svelte'));
  const notes = new Lazy(() => import('./Notes.svelte'));
  const knownAt = new Lazy(() => import('./KnownAt.svelte'));
  const phones = lazyWithTexts(() => import('../../servers/service/AtAddress.svelte'), 'service');

  $effect(() => {
    if (explanation !== null && route.at === null && may('vps.read')) void phones.load();
    if (hasBlocks) void blocks.load();
    if (explanation?.notes.length) void notes.load();
    if (explanation?.standing.length) void knownAt.load();
  });
  $effect(() => {
    if (isRight) return polledExplanation.follow();
  });
  $effect(() => {
    if (isRight) return seen.follow();
  });

  /** Lists, settings and networks may concern any address. */
  function changedBy(event: LiveEvent): boolean {
    if (event.kind === 'attack') return event.data.source === address;
    if (event.kind === 'block' || event.kind === 'denied' || event.kind === 'release')
      return event.data.address === address || event.data.address.includes('/');
    return event.kind === 'allowed' || event.kind === 'delisted' || event.kind === 'settings';
  }

  async function copy(explanation: Explanation): Promise<void> {
    const text = ticket(explanation, verdictText(explanation, clock.read()), location.href);
    if (await copyText(text)) toasts.show(address, words.ip.copied);
    else toasts.complain(address, words.ip.notCopied);
  }
</script>

{#if !isRight}
  <PageHeader title={words.ip.wrong(safeText(typedAddress))} />
  <div class="wrong">
    <p>{words.ip.wrongHelp}</p>
    <p>
      <a href="/attacks?q={encodeURIComponent(typedAddress)}">
        {words.ip.searchInstead(safeText(typedAddress))}
      </a>
    </p>
  </div>
{:else}
  <div class="address">
    <PageHeader title={address} about={about.join(' · ')}>
      {#if explanation !== null}
        {#if explanation.port !== null}<a class="button" href={route.with({ port: null })}>
            {words.ip.allPorts}
          </a>{/if}
        {#if explanation.server !== null && route.at === null && may('vps.read')}<a
            class="button"
            href="/servers/{encodeURIComponent(explanation.server.name)}"
          >
            {words.ip.openServer}
          </a>{/if}
        {#if may('audit.read')}<a class="button" href="/audit?q={encodeURIComponent(address)}&automatic=true">
            {words.ip.audit}
          </a>{/if}
        <button type="button" class="button" onclick={() => void copy(explanation)}>
          <Copy size={16} strokeWidth={1.75} />{words.ip.copy}
        </button>
      {/if}
    </PageHeader>
  </div>
  {#if polledExplanation.problem !== null}
    <p class="failed" role="alert">
      {words.ip.failed}
      <ErrorMessage text={safeText(polledExplanation.problem.message)} />
      <button type="button" class="button small" onclick={() => void polledExplanation.load()}>
        {words.blocks.retry}
      </button>
    </p>
  {/if}
  {#if explanation === null}
    {#if polledExplanation.problem === null}<div class="skeleton" aria-busy="true"></div>{/if}
  {:else}
    {@const block = decisive(explanation)}
    <Verdict {explanation} {isUnknown} onchange={() => void polledExplanation.load()} />
    {#if phones.Component !== null}<phones.Component
        {address}
        isSystem={explanation.server !== null || explanation.system_name !== null}
        bind:hasPhones
      />{/if}
    <div class="columns">
      <div class="parts">
        <Chain {explanation} />
        {#if block !== null && route.at === null && may('host.read')}<Enforced
            {block}
            isSparedHere={explanation.never_dropped_here !== null}
          />{/if}
        {#if hasBlocks && blocks.Component !== null}<blocks.Component blocks={explanation.blocks} />{/if}
        {#if explanation.standing.length > 0 && knownAt.Component !== null}<knownAt.Component
            {explanation}
          />{/if}
        {#if explanation.attacks.length > 0}<Attacks
            {address}
            attacks={explanation.attacks}
            total={explanation.attacks_total}
          />{/if}
        {#if explanation.notes.length > 0 && notes.Component !== null}<notes.Component
            notes={explanation.notes}
          />{/if}
      </div>
      {#if may('log.read')}<Timeline {address} {changedBy} />{/if}
    </div>
    {#if country !== null}<p class="small by">
        <a href="https://db-ip.com" rel="noreferrer">{words.dashboard.countriesBy}</a>
      </p>{/if}
  {/if}
{/if}

<style>
  .address :global(h1) {
    font-family: var(--mono);
  }

  .wrong {
    display: grid;
    gap: 12px;
    max-width: 640px;
    padding-top: 20px;
  }

  .failed {
    padding-block: 12px;
    color: var(--bad);
  }

  .skeleton {
    height: 96px;
    margin-top: 16px;
    border-radius: var(--round-large);
    background: var(--rail);
  }

  .columns {
    display: grid;
    grid-template-columns: minmax(0, 1fr) minmax(0, 400px);
    gap: 28px 48px;
    padding-top: 24px;
  }

  .parts {
    display: grid;
    align-content: start;
    gap: 28px;
    min-width: 0;
  }

  .by {
    padding-top: 24px;
  }

  @media (max-width: 1100px) {
    .columns {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
