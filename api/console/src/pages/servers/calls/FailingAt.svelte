<!-- The accounts that cannot register at a telephone system: all, or the one that is named. -->
<script lang="ts">
  import { query } from '../../../lib/api';
  import type { PhoneList } from '../../../lib/dto';
  import { Polled } from '../../../state/polled.svelte';
  import { may } from '../../../state/session.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Failing from '../service/Failing.svelte';
  import type { Scope } from './links';

  const { scope, account }: { scope: Scope; account?: string } = $props();

  const phones = new Polled<PhoneList>(() =>
    scope.vps === undefined ? `/phones${query({ ...scope, per: 1 })}` : `/vps/${scope.vps}/phones?per=1`,
  );
  $effect(() => {
    if (may('vps.read')) return phones.follow();
  });

  const accounts = $derived(
    phones.value?.failing.filter((failure) => account === undefined || failure.account === account) ?? [],
  );
</script>

{#if phones.problem !== null}<Loading resource={phones} />{/if}
<Failing {accounts} isOfAccount={account !== undefined} />
