<!-- A server's last test calls, and the buttons that make one or choose its account. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { shortTime } from '../../../lib/format';
  import { clock } from '../../../state/clock.svelte';
  import { Polled } from '../../../state/polled.svelte';
  import ActionButton from '../../../components/ActionButton.svelte';
  import Facts from '../../../components/Facts.svelte';
  import Section from '../../../components/Section.svelte';
  import type { TestCall, TestCalls, Server } from '../../compute/dto';
  import { runAction, mayAct } from '../../compute/writes';
  import TestCallForm from './TestCallForm.svelte';

  const { server }: { server: Server } = $props();

  const texts = words.service.testCall;
  const path = $derived(`/vps/${server.id}/test-call`);
  const calls = new Polled<TestCalls>(() => path, { idleMs: 15_000 });
  $effect(() => calls.follow());

  let isCalling = $state(false);
  let isFormOpen = $state(false);

  async function call(): Promise<void> {
    isCalling = true;
    await runAction(server.name, texts.made(server.name), () => api.write('POST', path));
    isCalling = false;
  }

  function verdict(call: TestCall): string {
    const when = `${shortTime(call.at, clock.now)}, ${texts.occasions[call.occasion]}`;
    if (call.fault === null) return texts.worked(when);
    return [texts.failed(when), texts.faults[call.fault], call.status && `(SIP ${call.status})`]
      .filter(Boolean)
      .join(' ');
  }

  function metrics(call: TestCall): [string, string | null][] {
    if (call.setup_ms === null) return [];
    return [
      [texts.setup, `${call.setup_ms}\u00a0ms`],
      [texts.toServer, texts.cameBack(call.packets_echoed, call.packets_sent)],
      [texts.fromServer, texts.packets(call.packets_received)],
      ['MOS', call.mos === null ? words.service.unknown : texts.score(call.mos)],
    ];
  }
</script>

{#if calls.value !== null}
  {@const { mode, account, echo_number: echo, last, last_of_copy: ofCopy } = calls.value}
  <Section title={texts.title}>
    {#snippet actions()}
      {#if mayAct('vps.edit')}
        {#if mode !== 'off' && server.state === 'running'}
          <ActionButton kind="small" refused={isCalling ? texts.calling : null} onclick={call}>
            {texts.call}
          </ActionButton>
        {/if}
        <ActionButton kind="small" onclick={() => (isFormOpen = true)}>{texts.change}</ActionButton>
      {/if}
    {/snippet}
    <p class="dim">{mode === 'off' ? texts.isOff : texts.about}</p>
    {#if last !== null}<p class:warn={!last.works}>{verdict(last)}</p>{/if}
    {#if ofCopy !== null}<p class:warn={!ofCopy.works}>{verdict(ofCopy)}</p>{/if}
    <Facts facts={[...(last === null ? [] : metrics(last)), [texts.account, account], [texts.echo, echo]]} />
  </Section>
  {#if isFormOpen}<TestCallForm {server} before={calls.value} onclose={() => (isFormOpen = false)} />{/if}
{/if}

<style>
  .warn {
    color: var(--warn-text);
  }
</style>
