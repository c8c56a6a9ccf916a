<!-- Who may reach which port of a server, and who has done so. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { duration } from '../../../lib/countdown';
  import { showsPast } from '../../../state/past.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import { questions } from '../../../state/questions.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Section from '../../../components/Section.svelte';
  import type { PortRule, Ports, PortVisitors, Server } from '../../compute/dto';
  import { runAction, mayAct } from '../../compute/writes';
  import InboundForm from './InboundForm.svelte';

  const { server }: { server: Server } = $props();

  /** The most addresses in a cell. */
  const NAMED = 3;
  const texts = words.routing.inbound;
  const computeTexts = words.compute;
  const path = $derived(`/vps/${server.id}/ports`);
  const seen = new Polled<Ports>(() => (showsPast() ? null : path), { idleMs: 15_000 });
  $effect(() => seen.follow());

  const visits = $derived(seen.value?.visits ?? null);
  const isClosed = $derived(server.ports.others === 'closed');
  const mayChange = $derived(mayAct('vps.edit'));
  let editing = $state.raw<PortRule | string | null>(null);

  const change = (body: object) =>
    runAction(server.name, texts.changed(server.name), () => api.write('PATCH', path, body));

  function sourceInWords(source: string): string {
    if (source === 'everybody') return texts.everybody;
    return source === 'phones' ? texts.phones : source;
  }

  async function switchOthers(): Promise<void> {
    const title = isClosed ? texts.openOthers : texts.closeOthers;
    const text = isClosed ? texts.opensToAll : `${texts.closesOthers} ${texts.always}`;
    const others = isClosed ? 'open' : 'closed';
    if (await questions.ask({ title, text, yes: title })) await change({ others });
  }

  async function forget({ ports }: PortRule): Promise<void> {
    const text = isClosed ? texts.closesPorts : texts.opensToAll;
    if (await questions.ask({ title: texts.forget(ports), text, yes: computeTexts.remove }))
      await change({ forget: [ports] });
  }
</script>

{#snippet visitors({ count, latest }: PortVisitors)}
  {#each latest.slice(0, NAMED) as { address, seconds_ago } (address)}
    <div>
      <span class="mono">{address}</span>
      <span class="dim small">{texts.ago(duration(seconds_ago * 1000))}</span>
    </div>
  {/each}
  {#if count > NAMED}<div class="dim small">{texts.more(count - NAMED)}</div>{/if}
{/snippet}

<Section title={texts.title}>
  {#snippet actions()}
    {#if mayChange}
      <ActionButton kind="small" onclick={() => (editing = '')}>{texts.add}</ActionButton>
      <ActionButton kind="small" onclick={switchOthers}>
        {isClosed ? texts.openOthers : texts.closeOthers}
      </ActionButton>
    {/if}
  {/snippet}
  <table class="rows" aria-label={texts.title}>
    <thead>
      <tr>
        <th>{words.routing.ports}</th>
        <th>{texts.openTo}</th>
        <th><span class="unseen">{words.blocks.actions}</span></th>
      </tr>
    </thead>
    <tbody>
      {#each server.ports.rules as rule (rule.ports)}
        <tr>
          <th scope="row" class="wide"><span class="mono">{rule.ports}</span></th>
          <td class="wide" data-label={texts.openTo}>
            {rule.from.map(sourceInWords).join(', ') || texts.closed}
          </td>
          <td class="act">
            {#if mayChange}
              <ActionButton kind="small" label={texts.editRule(rule.ports)} onclick={() => (editing = rule)}>
                {texts.edit}
              </ActionButton>
              <ActionButton kind="small" label={texts.forget(rule.ports)} onclick={() => forget(rule)}>
                {computeTexts.remove}
              </ActionButton>
            {/if}
          </td>
        </tr>
      {/each}
      <tr>
        <th scope="row" class="wide">{server.ports.rules.length > 0 ? texts.others : texts.all}</th>
        <td class="wide" data-label={texts.openTo}>{isClosed ? texts.closed : texts.everybody}</td>
        <td class="act"></td>
      </tr>
    </tbody>
  </table>
  <p class="dim">{texts.always}</p>

  {#if visits !== null}
    {@const period = duration(visits.watched_seconds * 1000)}
    {#if visits.ports.length === 0}
      <p class="dim">{texts.noVisits(period)}</p>
    {:else}
      <p>{texts.visits(period)}</p>
      <table class="rows" aria-label={texts.visitors}>
        <thead>
          <tr>
            <th>{texts.port}</th>
            <th>{texts.answered}</th>
            <th>{texts.refused}</th>
            <th><span class="unseen">{words.blocks.actions}</span></th>
          </tr>
        </thead>
        <tbody>
          {#each visits.ports as { port, exposed, answered, refused } (port)}
            <tr>
              <th scope="row" class="wide">
                <span class="mono">{port}</span>
                {#if exposed}<div class="warn small">{texts.exposed}</div>{/if}
              </th>
              <td class="wide" data-label={texts.answered}>{@render visitors(answered)}</td>
              <td class="wide" data-label={texts.refused}>{@render visitors(refused)}</td>
              <td class="act">
                {#if mayChange && exposed}
                  <ActionButton
                    kind="small"
                    label={computeTexts.named(texts.restrict, port)}
                    onclick={() => (editing = port)}
                  >
                    {texts.restrict}
                  </ActionButton>
                {/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {/if}
    {#if visits.partial}<p class="dim">{texts.partial}</p>{/if}
    {#if visits.phones.length > 0}<p class="dim">{texts.phonesAt(visits.phones.length)}</p>{/if}
  {:else if seen.value !== null || seen.problem !== null}
    <p class="dim">{texts.unknown}</p>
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
