<!--
  Starts servers of a source in this cluster, once the user has confirmed that they are off there.
-->
<script lang="ts">
  import { words } from '../../words';
  import { shortTime } from '../../lib/format';
  import { safeText } from '../../lib/text';
  import { clock } from '../../state/clock.svelte';
  import { Sending } from '../../state/sending.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import DialogForm from '../../components/DialogForm.svelte';
  import Field from '../../components/Field.svelte';
  import type { Site, SitePoint } from '../compute/dto';
  import { refuse } from '../compute/fields';
  import Remark from '../compute/Remark.svelte';
  import type { OpenForm } from './open-form';
  import { unmapped } from './sites';
  import { report, startTasks } from './tasks';

  /** With `point`, a single server starts from that recovery point instead of its newest. */
  const {
    site,
    servers,
    point,
    openForm,
  }: { site: Site; servers: Site['servers']; point: SitePoint | undefined; openForm: OpenForm } = $props();

  const texts = words.sites;
  const sending = new Sending();
  const title = $derived(texts.takeOverFrom(site.name));
  let isOff = $state(false);
  let typed = $state('');

  async function send(): Promise<void> {
    const answer = await sending.run(async () => {
      if (!isOff) refuse('source_is_off', texts.confirmOff);
      if (typed.trim() !== site.name) refuse('typed', words.ask.type(site.name));
      return startTasks('takeover', site, servers, { source_is_off: true, point: point?.id });
    });
    if (answer !== null) report('takeover', title, answer, openForm);
  }
</script>

<DialogForm
  {title}
  submit={texts.takeOver}
  busy={sending.busy}
  problem={sending.message}
  onsubmit={send}
  onclose={() => openForm(null)}
>
  <Remark tone="bad"><strong>{texts.mustBeOff(site.name)}</strong> {texts.mustBeOffHelp}</Remark>
  <ul>
    {#each servers as { id, name, newest_point_at: newest } (id)}
      {@const at = point?.taken_at ?? newest}
      <li>
        <strong><bdi>{safeText(name)}</bdi></strong>
        {at === null ? '' : texts.startsFrom(shortTime(at, clock.now))}
      </li>
    {/each}
  </ul>
  <p class="dim">{texts.loses}</p>
  {#if unmapped(site).length > 0}<Remark>{texts.mapFirst(safeText(unmapped(site).join(', ')))}</Remark>{/if}
  <Checkbox label={texts.isOff(site.name)} bind:checked={isOff} />
  <Field name="typed" autocapitalize="off" label={words.ask.type(site.name)} {sending} bind:value={typed} />
</DialogForm>

<style>
  ul {
    overflow-wrap: anywhere;
  }
</style>
