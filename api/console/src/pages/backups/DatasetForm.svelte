<!-- A new dataset: where backups go, and which of them stay. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Page } from '../../lib/dto';
  import { Resource } from '../../state/resource.svelte';
  import { Sending } from '../../state/sending.svelte';
  import Check from '../../components/Check.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import Select from '../../components/Select.svelte';
  import type { HostStorage } from '../compute/dto';
  import { refuse, whole } from '../compute/fields';
  import { done } from '../compute/writes';

  const { onclose }: { onclose: () => void } = $props();

  const PERIODS = ['last', 'daily', 'weekly', 'monthly'] as const;
  const MOST = 64;
  const say = words.backups;
  const shared = words.compute;
  const sending = new Sending();
  const storage = new Resource<Page<HostStorage>>(() => '/storage');
  $effect(() => storage.follow());

  const places = $derived((storage.value?.items ?? []).flatMap(({ host, pools }) => pools.map(({ name }) => ({ host: host.name, pool: name }))));
  const wish = $state({ name: '', place: -1, last: '7', daily: '0', weekly: '0', monthly: '0', check: false });

  function request() {
    const counts = PERIODS.map((period) => [`keep_${period}`, whole(period, wish[period].trim() || '0', 0, MOST)]);
    return { name: wish.name.trim(), ...(places[wish.place] ?? refuse('pool', say.poolMissing)), ...Object.fromEntries(counts), check: wish.check };
  }

  async function send(): Promise<void> {
    if ((await sending.run(() => api.write('POST', '/datasets', request()))) === null) return;
    done(wish.name, shared.added(wish.name.trim()));
    onclose();
  }
</script>

<DialogForm title={say.add} submit={shared.add} busy={sending.busy} problem={sending.message} onsubmit={send} {onclose}>
  <Field name="name" autocapitalize="off" placeholder="vault" label={shared.name} {sending} bind:value={wish.name} />
  <Select label={shared.pool} hint={say.poolHint} bind:value={wish.place}>
    <option value={-1}>{words.jobs.choose}</option>
    {#each places as { host, pool }, place (place)}<option value={place}>{host}: {pool}</option>{/each}
  </Select>
  <p class="dim">{say.retentionMore}</p>
  <div>
    {#each PERIODS as period (period)}<Field name={period} inputmode="numeric" label={say.periods[period]} {sending} bind:value={wish[period]} />{/each}
  </div>
  <Check label={say.check} bind:checked={wish.check} />
</DialogForm>

<style>
  div {
    display: grid;
    grid-template-columns: repeat(2, minmax(0, 1fr));
    gap: 16px;
  }
</style>
