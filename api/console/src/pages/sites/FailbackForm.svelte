<!-- Fetches servers back from the site that has taken them over. -->
<script lang="ts">
  import { words } from '../../words';
  import { hosts } from '../../state/cluster.svelte';
  import { Sending } from '../../state/sending.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Select from '../../components/Select.svelte';
  import type { Site } from '../compute/dto';
  import type { OpenForm } from './open-form';
  import { report, startTasks } from './tasks';

  const { site, servers, openForm }: { site: Site; servers: Site['servers']; openForm: OpenForm } = $props();

  const texts = words.sites;
  const sending = new Sending();
  let to = $state('');
  const title = $derived(texts.failBackFrom(site.name));

  async function send(): Promise<void> {
    const answer = await sending.run(() => startTasks('failback', site, servers, to === '' ? {} : { to }));
    if (answer !== null) report('failback', title, answer, openForm);
  }
</script>

<DialogForm
  {title}
  submit={texts.failBack}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  onclose={() => openForm(null)}
>
  <p><strong>{servers.map(({ name }) => name).join(', ')}</strong></p>
  <p>{texts.failBackHelp(site.name)}</p>
  <Select label={texts.failBackTo} bind:value={to}>
    <option value="">{texts.ownHost}</option>
    {#each hosts.cluster?.hosts ?? [] as { id, name } (id)}<option>{name}</option>{/each}
  </Select>
  <p class="dim">{texts.leftBehind}</p>
</DialogForm>
