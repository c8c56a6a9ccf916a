<!-- The messages of one account as they come, below the reason why it cannot register. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { safeText } from '../../../lib/text';
  import { Polled } from '../../../state/polled.svelte';
  import Loading from '../../../components/Loading.svelte';
  import type { Trace } from './dto';
  import FailingAt from './FailingAt.svelte';
  import { extended } from './ladder';
  import type { Scope } from './links';
  import Messages from './Messages.svelte';

  const { scope, account }: { scope: Scope; account: string } = $props();

  const params = $derived({ ...scope, account });
  const trace: Polled<Trace> = new Polled(() => `/calls/trace${api.query(params)}`, {
    isBusy: () => true,
    fetch: async (path, signal) => {
      const before = untrack(() => trace.value);
      return extended(before, await api.get<Trace>(path, { after: before?.messages.at(-1)?.micros }, signal));
    },
  });
  $effect(() => trace.follow());
</script>

<FailingAt {scope} {account} />
<Loading resource={trace} />
{#if trace.value !== null}
  <Messages
    title={words.calls.messagesOf(safeText(account))}
    trace={trace.value}
    {params}
    file="account-{account}"
    isLive
  />
{/if}
