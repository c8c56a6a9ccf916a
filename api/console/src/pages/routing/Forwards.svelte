<!-- The ports of public addresses that lead to a server. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { questions } from '../../state/questions.svelte';
  import { isProvider } from '../../state/session.svelte';
  import Act from '../../components/Act.svelte';
  import Section from '../../components/Section.svelte';
  import type { Vps } from '../compute/dto';
  import Nothing from '../compute/Nothing.svelte';
  import { act, mayAct } from '../compute/writes';
  import ForwardForm from './ForwardForm.svelte';
  import MoveForm from './MoveForm.svelte';
  import { nameOf } from './ports';

  const { vps, refused }: { vps: Vps; refused: string | null } = $props();

  const say = words.routing;
  const shared = words.compute;
  const mayChange = $derived(mayAct('storage.edit') && isProvider());
  let adding = $state(false);
  let moving = $state(false);
  const move = $derived(vps.forwards.length > 0 ? say.move : vps.lost?.forwards ? say.giveBack : null);

  async function remove(forward: Vps['forwards'][number]): Promise<void> {
    const path = `/vps/${vps.id}/forwards/${forward.protocol}:${forward.ports}`;
    const isAgreed = await questions.ask({
      title: shared.named(shared.remove, nameOf(forward)),
      text: `${say.removeMore(forward.at)} ${say.restarts}`,
      yes: shared.remove,
    });
    if (isAgreed) await act(vps.name, shared.removed(nameOf(forward)), () => api.write('DELETE', path));
  }
</script>

{#if vps.forwards.length > 0 || vps.lost || (mayChange && vps.nics.length > 0)}
  <Section title={say.forwards}>
    {#snippet actions()}
      {#if mayChange}<Act kind="small" {refused} onclick={() => (adding = true)}>{say.add}</Act>{/if}
      {#if mayChange && move}<Act kind="small" {refused} onclick={() => (moving = true)}>{move}</Act>{/if}
    {/snippet}
    {#if vps.lost?.forwards}<p class="warn lost">{say.lost(vps.lost.forwards)}</p>{/if}
    {#if vps.lost?.names.length}<p class="warn lost">{say.lostNames(vps.lost.names.join(', '))}</p>{/if}
    {#if vps.forwards.length === 0}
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
          {#each vps.forwards as forward (`${forward.at} ${nameOf(forward)}`)}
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
{#if adding}<ForwardForm {vps} onclose={() => (adding = false)} />{/if}
{#if moving && move}<MoveForm {vps} title={move} onclose={() => (moving = false)} />{/if}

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
