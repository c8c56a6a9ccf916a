<!-- Ends a pairing. The recovery points of a source stay unless the user says otherwise. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import { route } from '../../state/route.svelte';
  import { Sending } from '../../state/sending.svelte';
  import { toasts } from '../../state/toasts.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import type { Site, SiteRemoval } from '../compute/dto';
  import { refuse } from '../compute/fields';

  const { site, onclose }: { site: Site; onclose: () => void } = $props();

  const texts = words.sites;
  const computeTexts = words.compute;
  const sending = new Sending();
  const points = $derived(site.servers.reduce((sum, server) => sum + (server.points ?? 0), 0));
  let withPoints = $state(false);
  let typed = $state('');

  async function send(): Promise<void> {
    const { name } = site;
    const removal = await sending.run(async () => {
      if (typed.trim() !== name) refuse('typed', words.ask.type(name));
      return api.write<SiteRemoval>('DELETE', `/sites/${name}?with_points=${withPoints}`);
    });
    if (removal === null) return;
    toasts.show(
      name,
      removal.points_kept > 0 ? texts.pointsKept(name, removal.points_kept) : computeTexts.removed(name),
    );
    route.go('/sites');
  }
</script>

<DialogForm
  title={computeTexts.named(computeTexts.remove, site.name)}
  submit={computeTexts.remove}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  {onclose}
>
  <p>{site.role === 'target' ? texts.removeTarget : texts.removeSource}</p>
  {#if points > 0}<Checkbox label={texts.withPoints(points)} bind:checked={withPoints} />{/if}
  <Field name="typed" autocapitalize="off" label={words.ask.type(site.name)} {sending} bind:value={typed} />
</DialogForm>
