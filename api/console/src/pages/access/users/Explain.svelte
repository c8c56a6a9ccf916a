<!-- Why a user may do something, or may not: the host's decision, step by step. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../../words';
  import type { User } from '../../../lib/dto';
  import { safeText } from '../../../lib/text';
  import { Resource } from '../../../state/resource.svelte';
  import { route } from '../../../state/route.svelte';
  import { sessions } from '../../../state/session.svelte';
  import QuerySelect from '../../../components/QuerySelect.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';

  const { user }: { user: User } = $props();

  const texts = words.users;
  const ACTIONS = Object.entries(words.access.privileges).map(([value, text]) => ({ value, text }));

  /** `system` comes first: most privileges work only there. */
  const targets = $derived(
    [...(sessions.me?.partitions ?? [])].sort((a, b) => Number(b === 'system') - Number(a === 'system')),
  );
  const decision = new Resource<components['schemas']['AccessExplained']>(() => '/access/explain', {
    params: () => ({
      user: user.id,
      action: route.params.get('action') ?? 'sip.read',
      target: route.params.get('target') ?? targets[0] ?? null,
    }),
  });
  $effect(() => {
    if (route.path.startsWith('/users/')) return decision.follow();
  });
</script>

<Section title={texts.explain}>
  <div class="filters">
    <QuerySelect name="action" label={texts.action} choices={ACTIONS} />
    <QuerySelect
      name="target"
      label={words.access.customer}
      shown
      choices={targets.map((value) => ({ value, text: value }))}
    />
  </div>
  <Loading resource={decision} />
  {#if decision.value !== null && decision.problem === null}
    {@const { allowed, steps } = decision.value}
    <p role="status"><strong class:passed={allowed}>{allowed ? texts.allowed : texts.denied}</strong></p>
    <ol>
      {#each steps as { passed, sentence, code, values }, index (index)}
        {@const translated = texts.steps[code]?.(values)}
        <li>
          <strong class:passed>{passed ? texts.yes : texts.no}</strong>
          <span lang={translated === undefined ? 'en' : undefined}>{safeText(translated ?? sentence)}</span>
        </li>
      {/each}
    </ol>
  {/if}
</Section>

<style>
  .filters {
    padding-top: 4px;
  }

  .filters :global(:is(label, select)) {
    max-width: 100%;
  }

  li {
    display: grid;
    grid-template-columns: 44px minmax(0, 1fr);
    padding-top: 6px;
    overflow-wrap: anywhere;
  }

  strong {
    color: var(--bad);
  }

  li strong {
    font-weight: 400;
  }

  .passed {
    color: var(--good);
  }
</style>
