<!--
  What a restore test, a takeover or a failback has skipped, and what differs from the source.
-->
<script lang="ts">
  import { words } from '../../words';
  import { safeText } from '../../lib/text';
  import Dialog from '../../components/Dialog.svelte';
  import HostText from '../../components/HostText.svelte';
  import type { SiteTasks } from '../compute/dto';
  import { reasonOf } from '../compute/reason';
  import Reason from '../compute/Reason.svelte';
  import Remark from '../compute/Remark.svelte';

  const { title, answer, onclose }: { title: string; answer: SiteTasks; onclose: () => void } = $props();

  const texts = words.sites;

  function differences({
    former_name: name,
    former_mac: mac,
    former_addresses: addresses,
  }: SiteTasks['changes'][number]): string {
    return [
      name && texts.formerName(safeText(name)),
      addresses.length > 0 && texts.formerAddresses(addresses.join(', ')),
      mac && texts.formerMac(mac),
    ]
      .filter(Boolean)
      .join(' ');
  }
</script>

<Dialog {title} {onclose}>
  <div class="parts">
    <p>{texts.begun(answer.tasks.length)} {answer.allowed > 0 ? texts.allowed(answer.allowed) : ''}</p>
    {#if answer.skipped.length > 0}
      <p>{texts.skipped}</p>
      <ul>
        {#each answer.skipped as { vps: serverId, name, ...failure } (serverId)}<li>
            <strong><bdi>{safeText(name)}</bdi></strong>
            <Reason {...reasonOf(failure)} />
          </li>{/each}
      </ul>
    {/if}
    {#if answer.changes.length > 0}
      <p>{texts.changed}</p>
      <ul>
        {#each answer.changes as change (change.vps.id)}<li>
            <a href="/servers/{change.vps.id}?part=network"><strong>{change.vps.name}</strong></a>
            {differences(change)}
          </li>{/each}
      </ul>
    {/if}
    {#if answer.allowlist_problem !== null}<Remark>
        {texts.notAllowed}
        <HostText text={safeText(answer.allowlist_problem)} />
      </Remark>{/if}
    <button type="button" class="button main" onclick={onclose}>{words.nav.close}</button>
  </div>
</Dialog>

<style>
  .parts,
  ul {
    display: grid;
    gap: 12px;
    overflow-wrap: anywhere;
  }

  button {
    justify-self: end;
  }
</style>
