<!-- The ports of public addresses that lead to a server. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { questions } from '../../state/questions.svelte';
  import { isProvider } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Section from '../../components/Section.svelte';
  import type { Server } from '../compute/dto';
  import Nothing from '../compute/Nothing.svelte';
  import { act, mayAct } from '../compute/writes';
  import ForwardForm from './ForwardForm.svelte';
  import MoveForm from './MoveForm.svelte';
  import { nameOf } from './ports';

  const { server, refused }: { server: Server; refused: string | null } = $props();

  const say = words.routing;
  const shared = words.compute;
  const mayChange = $derived(mayAct('storage.edit') && isProvider());
  let adding = $state(false);
  let moving = $state(false);
  const move = $derived(server.forwards.length > 0 ? say.move : server.lost?.forwards ? say.giveBack : null);

  async function remove(forward: Server['forwards'][number]): Promise<void> {
    const path = `/vps/${server.id}/forwards/${forward.protocol}:${forward.ports}`;
    const isAgreed = await questions.ask({
      title: shared.named(shared.remove, nameOf(forward)),
      text: `${say.removeMore(forward.at)} ${say.restarts}`,
      yes: shared.remove,
    });
    if (isAgreed) await act(server.name, shared.removed(nameOf(forward)), () => api.write('DELETE', path));
  }
</script>

{#if server.forwards.length > 0 || server.lost || (mayChange && server.nics.length > 0)}
  <Section title={say.forwards}>
    {#snippet actions()}
      {#if mayChange}<Act kind="small" {refused} onclick={() => (adding = true)}>{say.add}</Act>{/if}
      {#if mayChange && move}<Act kind="small" {refused} onclick={() => (moving = true)}>{move}</Act>{/if}
    {/snippet}
    {#if server.lost?.forwards}<p class="warn lost">{say.lost(server.lost.forwards)}</p>{/if}
    {#if server.lost?.names.length}<p class="warn lost">{say.lostNames(server.lost.names.join(', '))}</p>{/if}
    {#if server.forwards.length === 0}
      <Nothing text={say.none} more={say.noneMore} />
    {:else}
      <table class="rows" aria-label={say.forwards}>
        <thead>
          <tr>
            <th>{say.ports}</th>
            <th>{say.at}</th>
            <th>{say.toPort}</th>
            <th><span class="unseen">{words.blocks.actions}</span></th>
          </tr>
        </thead>
        <tbody>
          {#each server.forwards as forward (`${forward.at} ${nameOf(forward)}`)}
            {@const { at, host, follows } = forward}
            <tr>
              <th scope="row" class="wide"><span class="mono">{nameOf(forward)}</span></th>
              <td class="wide">
                <span class="mono">{at}</span>
                {#if follows}
                  <div class="dim small">
                    {say.follows}{host === null ? '' : `, ${say.heldBy(host.name)}`}
                  </div>
                {:else}
                  <div class="warn small">{say.endsWith(host?.name)}</div>
                {/if}
              </td>
              <td class="inner" data-label={say.toPort}>
                <span class="mono">{forward.to_ports}</span>
                {#if forward.closed}<div class="warn small">{say.toClosed}</div>{/if}
              </td>
              <td class="act">
                {#if mayChange}
                  <Act
                    kind="small"
                    label={shared.named(shared.remove, nameOf(forward))}
                    {refused}
                    onclick={() => remove(forward)}
                  >
                    {shared.remove}
                  </Act>
                {/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
      {#if !isProvider()}<p class="dim">{say.onlyProvider}</p>{/if}
    {/if}
  </Section>
{/if}
{#if adding}<ForwardForm {server} onclose={() => (adding = false)} />{/if}
{#if moving && move}<MoveForm {server} title={move} onclose={() => (moving = false)} />{/if}

<style>
  .warn {
    color: var(--warn-text);
  }

  /* On a phone, the button shares its line. */
  .inner {
    flex: 1;
  }

  p {
    margin-top: 16px;
  }

  .lost {
    margin: 0 0 16px;
  }
</style>
