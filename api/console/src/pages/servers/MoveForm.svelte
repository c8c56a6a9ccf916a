<!-- Moves a server to another host or pool, or back to its former host. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Page } from '../../lib/dto';
  import { hosts } from '../../state/cluster.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { may } from '../../state/session.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Loading from '../../components/Loading.svelte';
  import Select from '../../components/Select.svelte';
  import type { HostStorage, Started, Server } from '../compute/dto';
  import { canReceive, poolsToMoveTo } from '../compute/readiness';
  import Remark from '../compute/Remark.svelte';
  import { DEFAULT_DEADLINE, whenIdle } from '../compute/spans';
  import WhenIdle from '../compute/WhenIdle.svelte';
  import { announceTask } from '../compute/writes';
  import Warnings from '../failover/Warnings.svelte';
  import { kindOfMove } from './move';
  import { mayHaveCalls } from './servers';

  const { server, verb, onclose }: { server: Server; verb: 'move' | 'failback'; onclose: () => void } =
    $props();

  const texts = words.servers;
  const formTexts = words.serverForms;
  const sending = new Sending();
  const storage = new Polled<Page<HostStorage>>(() =>
    may('host.read') && verb === 'move' ? '/storage' : null,
  );
  $effect(() => storage.follow());

  const source = $derived(storage.value?.items.find(({ host }) => host.id === server.host.id));
  const isDraining = ({ host }: HostStorage) =>
    hosts.cluster?.hosts.some(({ id, draining }) => id === host.id && draining);
  const others = $derived(
    (storage.value?.items ?? [])
      .filter((row) => row !== source && !isDraining(row) && canReceive(row, server, source))
      .concat(source && poolsToMoveTo(source, server, source).length > 0 ? [source] : [])
      .map(({ host }) => host.name),
  );
  const refused = $derived(storage.value !== null && others.length === 0 ? words.guest.nowhereToMove : null);
  const isBack = $derived(verb === 'failback');
  let to = $state('');
  const target = $derived(storage.value?.items.find(({ host }) => host.name === to));
  const pools = $derived(target ? poolsToMoveTo(target, server, source) : []);
  const staysOnHost = $derived(to === server.host.name);
  let chosen = $state('');
  const pool = $derived(pools.includes(chosen) ? chosen : staysOnHost ? (pools[0] ?? '') : '');
  let deadline = $state<string | null>(DEFAULT_DEADLINE);
  const canBeLive = $derived(pool === '' && server.engine === 'qemu' && server.booted);
  const isLive = $derived(canBeLive && deadline !== null);
  const kind = $derived(kindOfMove(server, to, pool));

  $effect(() => {
    if (storage.value !== null && !others.includes(to)) to = others[0] ?? '';
  });

  async function send(): Promise<void> {
    const started = await sending.run(() =>
      api.write<Started>('POST', `/vps/${server.id}/${verb}`, {
        ...(!isBack && { to: to.trim() }),
        ...(pool !== '' && { pool }),
        ...whenIdle(deadline),
      }),
    );
    if (started === null) return;
    announceTask(server.name, 'move', started);
    onclose();
  }
</script>

<DialogForm
  title={isBack
    ? texts.failBackTo(server.former_host?.name ?? '')
    : words.compute.named(texts.move, server.name)}
  submit={isBack ? formTexts.failBack : texts.move}
  {refused}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p>
    {!isLive ? formTexts.moves[kind] : kind === 'shared' ? formTexts.moves.sharedLive : words.guest.liveHelp}
  </p>
  <Warnings servers={[server]} />
  {#if !isBack && others.length > 0}
    <Select label={words.compute.toHost} bind:value={to}>
      {#each others as name (name)}<option>{name}</option>{/each}
    </Select>
    {#if staysOnHost || pools.length > 1}<Select
        label={texts.shared.toPool}
        bind:value={() => pool, (name: string) => (chosen = name)}
      >
        {#if !staysOnHost}<option value="">{texts.shared.samePool}</option>{/if}
        {#each pools as name (name)}<option>{name}</option>{/each}
      </Select>{/if}
  {:else if refused !== null}
    <Remark>{refused}</Remark>
  {:else if !isBack && may('host.read')}
    <Loading resource={storage} />
  {:else if !isBack}
    <!-- Not every user may list the hosts. -->
    <Field name="to" autocapitalize="off" label={words.compute.toHost} {sending} bind:value={to} />
  {/if}
  {#if canBeLive}
    <Checkbox
      label={words.guest.live}
      bind:checked={() => isLive, (live) => (deadline = live ? DEFAULT_DEADLINE : null)}
    />
    <p class="dim small">{isLive ? words.guest.liveOrWaits : words.guest.notLiveCuts}</p>
  {:else if mayHaveCalls(server)}
    <WhenIdle {sending} calls={server.service.calls} bind:deadline />
  {/if}
</DialogForm>
