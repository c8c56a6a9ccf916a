<!-- Who may reach which port of a server, and who has done so. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { duration } from '../../lib/countdown';
  import { showsPast } from '../../state/past.svelte';
  import { Polled } from '../../state/polled.svelte';
  import { questions } from '../../state/questions.svelte';
  import Act from '../../components/Act.svelte';
  import Section from '../../components/Section.svelte';
  import type { PortRule, Ports, PortVisitors, Server } from '../compute/dto';
  import { act, mayAct } from '../compute/writes';
  import InboundForm from './InboundForm.svelte';

  const { server }: { server: Server } = $props();

  /** The most addresses in a cell. */
  const NAMED = 3;
  const say = words.routing.inbound;
  const shared = words.compute;
  const path = $derived(`/vps/${server.id}/ports`);
  const seen = new Polled<Ports>(() => (showsPast() ? null : path), { idleMs: 15_000 });
  $effect(() => seen.follow());

  const visits = $derived(seen.value?.visits ?? null);
  const isClosed = $derived(server.ports.others === 'closed');
  const mayChange = $derived(mayAct('vps.edit'));
  let editing = $state.raw<PortRule | string | null>(null);

  const change = (body: object) => act(server.name, say.changed(server.name), () => api.write('PATCH', path, body));

  function sourceInWords(source: string): string {
    if (source === 'everybody') return say.everybody;
    return source === 'phones' ? say.phones : source;
  }

  async function switchOthers(): Promise<void> {
    const title = isClosed ? say.openOthers : say.closeOthers;
    const text = isClosed ? say.opensToAll : `${say.closesOthers} ${say.always}`;
    const others = isClosed ? 'open' : 'closed';
    if (await questions.ask({ title, text, yes: title })) await change({ others });
  }

  async function forget({ ports }: PortRule): Promise<void> {
    const text = isClosed ? say.closesPorts : say.opensToAll;
    if (await questions.ask({ title: say.forget(ports), text, yes: shared.remove }))
      await change({ forget: [ports] });
  }
</script>

{#snippet visitors({ count, latest }: PortVisitors)}
  {#each latest.slice(0, NAMED) as { address, seconds_ago } (address)}
    <div>
      <span class="mono">{address}</span>
      <span class="dim small">{say.ago(duration(seconds_ago * 1000))}</span>
    </div>
  {/each}
  {#if count > NAMED}<div class="dim small">{say.more(count - NAMED)}</div>{/if}
{/snippet}

<Section title={say.title}>
  {#snippet actions()}
    {#if mayChange}
      <Act kind="small" onclick={() => (editing = '')}>{say.add}</Act>
      <Act kind="small" onclick={switchOthers}>{isClosed ? say.openOthers : say.closeOthers}</Act>
    {/if}
  {/snippet}
  <table class="rows" aria-label={say.title}>
    <thead>
      <tr>
        <th>{words.routing.ports}</th>
        <th>{say.openTo}</th>
        <th><span class="unseen">{words.blocks.actions}</span></th>
      </tr>
    </thead>
    <tbody>
      {#each server.ports.rules as rule (rule.ports)}
        <tr>
          <th scope="row" class="wide"><span class="mono">{rule.ports}</span></th>
          <td class="wide" data-label={say.openTo}>
            {rule.from.map(sourceInWords).join(', ') || say.closed}
          </td>
          <td class="act">
            {#if mayChange}
              <Act kind="small" label={say.editRule(rule.ports)} onclick={() => (editing = rule)}>
                {say.edit}
              </Act>
              <Act kind="small" label={say.forget(rule.ports)} onclick={() => forget(rule)}>
                {shared.remove}
              </Act>
            {/if}
          </td>
        </tr>
      {/each}
      <tr>
        <th scope="row" class="wide">{server.ports.rules.length > 0 ? say.others : say.all}</th>
        <td class="wide" data-label={say.openTo}>{isClosed ? say.closed : say.everybody}</td>
        <td class="act"></td>
      </tr>
    </tbody>
  </table>
  <p class="dim">{say.always}</p>

  {#if visits !== null}
    {@const period = duration(visits.watched_seconds * 1000)}
    {#if visits.ports.length === 0}
      <p class="dim">{say.noVisits(period)}</p>
    {:else}
      <p>{say.visits(period)}</p>
      <table class="rows" aria-label={say.visitors}>
        <thead>
          <tr>
            <th>{say.port}</th>
            <th>{say.answered}</th>
            <th>{say.refused}</th>
            <th><span class="unseen">{words.blocks.actions}</span></th>
          </tr>
        </thead>
        <tbody>
          {#each visits.ports as { port, exposed, answered, refused } (port)}
            <tr>
              <th scope="row" class="wide">
                <span class="mono">{port}</span>
                {#if exposed}<div class="warn small">{say.exposed}</div>{/if}
              </th>
              <td class="wide" data-label={say.answered}>{@render visitors(answered)}</td>
              <td class="wide" data-label={say.refused}>{@render visitors(refused)}</td>
              <td class="act">
                {#if mayChange && exposed}
                  <Act kind="small" label={shared.named(say.restrict, port)} onclick={() => (editing = port)}>
                    {say.restrict}
                  </Act>
                {/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {/if}
    {#if visits.partial}<p class="dim">{say.partial}</p>{/if}
    {#if visits.phones.length > 0}<p class="dim">{say.phonesAt(visits.phones.length)}</p>{/if}
  {:else if seen.value !== null || seen.problem !== null}
    <p class="dim">{say.unknown}</p>
  {/if}
</Section>
{#if editing !== null}<InboundForm {server} begin={editing} onclose={() => (editing = null)} />{/if}

<style>
  .warn {
    color: var(--warn-text);
  }

  p {
    margin-top: 16px;
  }

  td {
    overflow-wrap: anywhere;
  }
</style>
