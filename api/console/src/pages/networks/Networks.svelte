<!-- The networks from which servers get their addresses. -->
<script lang="ts">
  import Plus from '@lucide/svelte/icons/plus';
  import { words } from '../../words';
  import { getAll } from '../../lib/all';
  import * as api from '../../lib/api';
  import { find } from '../../lib/find';
  import { escapeInvisible } from '../../lib/text';
  import { Polled } from '../../state/polled.svelte';
  import { questions } from '../../state/questions.svelte';
  import { route } from '../../state/route.svelte';
  import { isProvider, may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import PageHeader from '../../components/PageHeader.svelte';
  import HostText from '../../components/HostText.svelte';
  import Loading from '../../components/Loading.svelte';
  import MoreMenu from '../../components/MoreMenu.svelte';
  import ResetFilters from '../../components/ResetFilters.svelte';
  import Search from '../../components/Search.svelte';
  import type { Network } from '../compute/dto';
  import EmptyState from '../compute/EmptyState.svelte';
  import Remark from '../compute/Remark.svelte';
  import Pagination, { pageIn } from '../compute/Pagination.svelte';
  import { runAction, mayAct } from '../compute/writes';
  import { Lazy } from '../protection/dashboard/lazy.svelte';
  import { hostsWith, troublesOf } from '../servers/storage/paths';

  const PER = 25;
  const texts = words.storage;
  const computeTexts = words.compute;
  const networks = new Polled<Network[]>(() => '/networks', { fetch: getAll });
  $effect(() => networks.follow());
  let adding = $state(false);
  let editing = $state.raw<Network | null>(null);

  const found = $derived(
    find(
      networks.value ?? [],
      route.params.get('q') ?? '',
      ({ name, partition: customer, range, bridge }) => [name, customer, range, bridge],
    ),
  );
  const pathOf = (name: string) => `/networks/${encodeURIComponent(name)}`;

  async function toggle({ name, range, decoys }: Network): Promise<void> {
    if (
      !decoys &&
      !(await questions.ask({
        title: `${texts.decoysOn}: ${range}`,
        text: texts.decoysHelp,
        yes: texts.decoysOn,
      }))
    )
      return;
    await runAction(name, computeTexts.saved(name), () =>
      api.write('PATCH', pathOf(name), { decoys: !decoys }),
    );
  }

  async function remove({ name, range }: Network): Promise<void> {
    if (
      !(await questions.ask({
        title: computeTexts.named(computeTexts.remove, name),
        text: texts.removeHelp(range),
        yes: computeTexts.remove,
      }))
    )
      return;
    await runAction(name, computeTexts.removed(name), () => api.write('DELETE', pathOf(name)));
  }

  const addForm = new Lazy(() => import('./NetworkForm.svelte'));
  $effect(() => {
    if (adding) void addForm.load();
  });
  const changeForm = new Lazy(() => import('./ChangeNetworkForm.svelte'));
  $effect(() => {
    if (editing !== null) void changeForm.load();
  });
  const tunnels = new Lazy(() => import('./Tunnels.svelte'));
  $effect(() => {
    if (isProvider() && may('host.read')) void tunnels.load();
  });
</script>

<PageHeader title={words.titles.networks}>
  {#if mayAct('storage.edit')}<ActionButton kind="main" onclick={() => (adding = true)}>
      <Plus size={16} strokeWidth={1.75} />{texts.addNetwork}
    </ActionButton>{/if}
</PageHeader>

<search class="filters"><Search hint={texts.networkSearch} /><ResetFilters /></search>
<Loading resource={networks} />
{#if networks.value?.length === 0}
  <EmptyState text={texts.noNetworks} help={texts.noNetworksHelp} />
{:else if networks.value !== null && found.length === 0}
  <EmptyState text={words.blocks.nothing} />
{:else if networks.value !== null}
  <table class="rows" aria-label={texts.networks}>
    <thead>
      <tr>
        <th>{computeTexts.network}</th><th>{texts.range}</th><th>{texts.bridge}</th><th>
          {texts.addressFollows}
        </th><th>
          {words.titles.servers}
        </th><th>{texts.nextFree}</th><th>{texts.decoys}</th><th>
          <span class="unseen">{words.blocks.actions}</span>
        </th>
      </tr>
    </thead>
    <tbody>
      {#each found.slice((pageIn('page') - 1) * PER, pageIn('page') * PER) as network (network.name)}
        {@const { name, decoys, servers } = network}
        {@const toggles = decoys ? texts.decoysOff : texts.decoysOn}
        {@const reached = hostsWith(network, true)}
        {@const unknown = hostsWith(network, null)}
        <tr>
          <th scope="row" class="wide">
            <strong>{name}</strong>
            <div class="dim small">{network.partition}</div>
            {#if network.open_to.length > 0}<div class="dim small">
                {texts.isOpenTo(network.open_to.join(', '))}
              </div>{/if}
            {#if network.offered_to.length > 0}<div class="dim small">
                {network.offered_to.includes('all')
                  ? texts.isOfferedToAll
                  : texts.isOfferedTo(network.offered_to.join(', '))}
              </div>{/if}
            {#if network.reaches_console}<div class="dim small">{texts.reachesConsole}</div>{/if}
            {#if network.reaches.length > 0}<div class="dim small">
                {texts.reaches(network.reaches.join(', '))}
              </div>{/if}
          </th>
          <td>
            <span class="mono">{network.range}</span>
            <div class="dim small">
              {network.routed ? texts.routed : `${texts.gateway} ${network.gateway}`}{network.nat
                ? ' · NAT'
                : ''}
            </div>
            {#if reached !== ''}<div class="dim small">{texts.reachedOn(reached)}</div>{/if}
            {#if unknown !== ''}<div class="dim small">{texts.unknownOn(unknown)}</div>{/if}
            {#if network.give !== null}<div class="dim small">{texts.gives(network.give)}</div>{/if}
            {#if network.dns.length > 0}<div class="dim small">DNS {network.dns.join(', ')}</div>{/if}
          </td>
          <td data-label={texts.bridge}>
            {network.bridge}
            {#if network.vlan !== null}<div class="dim small">VLAN {network.vlan}</div>{/if}
            {#if network.own}<div class="dim small">{texts.madeByHosts}</div>{/if}
            {#if network.bridge_missing.length > 0}<div class="small warn">
                {texts.missingOn(network.bridge_missing.map(({ host }) => host.name).join(', '))}
              </div>{/if}
            {#if network.without_uplink.length > 0}<div class="small bad">
                {texts.noUplinkOn(network.without_uplink.map((host) => host.name).join(', '))}
              </div>{/if}
          </td>
          <td data-label={texts.addressFollows}>
            <span class:warn={network.follows === 'no'}>{texts.follows[network.follows]}</span>
            {#if network.on_move !== null}<div class="dim small">{network.on_move}</div>{/if}
            <div class="dim small">{texts.fence}: {texts.fences[network.fence]}</div>
            {#if network.not_routing.length > 0}
              {@const names = network.not_routing.map((host) => host.name).join(', ')}
              <div class="small bad">
                {(network.on_move === null ? texts.noBgpOn : texts.noHookOn)(names)}
              </div>
            {/if}
          </td>
          <td class="nowrap">
            <a href="/servers?q={encodeURIComponent(name)}">{computeTexts.servers(servers)}</a>
          </td>
          <td data-label={texts.nextFree}>
            <span class="mono">{network.next_free_address ?? texts.full}</span>
          </td>
          <td data-label={texts.decoys}>{decoys ? computeTexts.on : computeTexts.off}</td>
          <td class="act wide">
            {#if mayAct('storage.edit')}
              <ActionButton
                kind="small"
                label={computeTexts.named(computeTexts.edit, name)}
                onclick={() => (editing = network)}
              >
                {computeTexts.edit}
              </ActionButton>
              <MoreMenu label={computeTexts.menu(name)}>
                <ActionButton kind="item" label="{toggles}: {name}" onclick={() => toggle(network)}>
                  {toggles}
                </ActionButton>
                <ActionButton
                  kind="item"
                  label={computeTexts.named(computeTexts.remove, name)}
                  refused={servers > 0 ? texts.inUse : null}
                  onclick={() => remove(network)}
                >
                  {computeTexts.remove}
                </ActionButton>
              </MoreMenu>
            {/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
  <Pagination name="page" total={found.length} per={PER} />
  {#each networks.value as network (network.name)}
    {@const { name, hook_errors: errors } = network}
    {#each troublesOf(network) as { headline, advice, tone } (headline)}
      <Remark {tone}><strong>{headline}</strong> {advice}</Remark>
    {/each}
    {#each errors as error (error)}
      <Remark tone="bad">
        <strong>{texts.hookFails(name)}</strong>
        <HostText text={escapeInvisible(error)} />
      </Remark>
    {/each}
  {/each}
{/if}

{#if networks.value !== null && tunnels.Component !== null}<tunnels.Component />{/if}

{#if adding && addForm.Component !== null}<addForm.Component onclose={() => (adding = false)} />{/if}
{#if editing !== null && changeForm.Component !== null}<changeForm.Component
    network={editing}
    onclose={() => (editing = null)}
  />{/if}

<style>
  .bad {
    color: var(--bad);
  }

  .warn {
    color: var(--warn-text);
  }
</style>
