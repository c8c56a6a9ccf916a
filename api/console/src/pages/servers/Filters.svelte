<!-- The chips, the search and the filters of the list of servers. -->
<script lang="ts">
  import { words } from '../../words';
  import { query } from '../../lib/api';
  import type { Endpoint, Page } from '../../lib/dto';
  import { hosts } from '../../state/cluster.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { route } from '../../state/route.svelte';
  import { may, sessions } from '../../state/session.svelte';
  import QuerySelect from '../../components/QuerySelect.svelte';
  import ResetFilters from '../../components/ResetFilters.svelte';
  import Search from '../../components/Search.svelte';
  import Chips from '../compute/Chips.svelte';
  import type { ServerList } from '../compute/dto';
  import PhoneSort from '../compute/PhoneSort.svelte';

  const { counts }: { counts: ServerList['counts'] | undefined } = $props();

  const CHIPS = [
    ['all'],
    ['trouble', 'bad'],
    ['down', 'bad'],
    ['no_copy', 'warn'],
    ['no_backup', 'warn'],
    ['stopped'],
  ] as const;
  const texts = words.servers;
  const q = $derived(route.params.get('q')?.trim());
  const external = new Polled<Page<Endpoint>>(
    () => (may('sip.read') ? `/endpoints${query({ external: 'true', q, per: 1 })}` : null),
    { idleMs: 60_000 },
  );
  $effect(() => external.follow());

  const chips = $derived([
    ...CHIPS.map(([name, tone]) => ({
      text: texts.only[name],
      href: route.with({ only: name === 'all' ? null : name }),
      current: name === (route.params.get('only') ?? 'all'),
      count: counts?.[name],
      tone,
    })),
    ...(external.value?.total
      ? [
          {
            text: texts.external,
            href: `/settings/endpoints${query({ q })}`,
            current: false,
            count: external.value.total,
          },
        ]
      : []),
  ]);
  const customers = $derived(
    (sessions.me?.partitions ?? []).toSorted().map((name) => ({ value: name, text: name })),
  );
  /** A link may name a host by its id. */
  const places = $derived(
    (hosts.cluster?.hosts ?? []).map(({ id, name }) => ({
      value: route.params.get('host') === id ? id : name,
      text: name,
    })),
  );
</script>

<Chips label={words.compute.show} {chips} />
<div class="filters">
  <Search hint={texts.searchHint} />
  {#if customers.length > 1}<QuerySelect
      name="customer"
      label={texts.customer}
      choices={[{ value: '', text: texts.allCustomers }, ...customers]}
    />{/if}
  {#if places.length > 1}<QuerySelect
      name="host"
      label={words.compute.host}
      choices={[{ value: '', text: texts.allHosts }, ...places]}
    />{/if}
  <PhoneSort
    orders={{
      name: words.compute.name,
      '-phones': texts.phones,
      '-calls': texts.calls,
      '-copy': texts.copy,
      '-backup': texts.backup,
    }}
  />
  <ResetFilters />
</div>
