<!-- Moves all servers back whose former host this is. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { Sending } from '../../state/sending.svelte';
  import type { HostTasks, Vps } from '../compute/dto';
  import { DEFAULT_DEADLINE, whenIdle } from '../compute/spans';
  import WhenIdle from '../compute/WhenIdle.svelte';
  import WholeHostForm from './WholeHostForm.svelte';

  const { host, count, onclose }: { host: Vps['host']; count: number; onclose: () => void } = $props();

  const say = words.failover;
  const sending = new Sending();
  /** The servers work where they are, so there is no hurry that is worth a call. */
  let deadline = $state<string | null>(DEFAULT_DEADLINE);

  const request = () => api.write<HostTasks>('POST', `/hosts/${host.id}/failback`, whenIdle(deadline));
</script>

<WholeHostForm title={say.failBackAllTo(host.name)} submit={say.failBack} {sending} {request} {onclose}>
  <p>{say.failBackMore(count)}</p>
  <WhenIdle {sending} bind:deadline />
</WholeHostForm>
