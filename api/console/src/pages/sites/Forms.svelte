<!-- The form that is asked for on a site's page. -->
<script lang="ts">
  import type { Site } from '../compute/dto';
  import AddForm from './AddForm.svelte';
  import type { Ask, Asked } from './asked';
  import FailbackForm from './FailbackForm.svelte';
  import InviteForm from './InviteForm.svelte';
  import MapForm from './MapForm.svelte';
  import Outcome from './Outcome.svelte';
  import RemoveForm from './RemoveForm.svelte';
  import TakeoverForm from './TakeoverForm.svelte';
  import TermsForm from './TermsForm.svelte';

  const { site, asked, ask }: { site: Site; asked: Asked; ask: Ask } = $props();

  const onclose = () => ask(null);
</script>

{#if asked.form === 'pair'}{#if site.role === 'target'}<AddForm {site} {onclose} />{:else}<InviteForm
      {site}
      {onclose}
    />{/if}
{:else if asked.form === 'terms'}<TermsForm {site} {onclose} />
{:else if asked.form === 'remove'}<RemoveForm {site} {onclose} />
{:else if asked.form === 'map'}<MapForm {site} mapping={asked.mapping} {onclose} />
{:else if asked.form === 'takeover'}<TakeoverForm {site} servers={asked.servers} point={asked.point} {ask} />
{:else if asked.form === 'failback'}<FailbackForm {site} servers={asked.servers} {ask} />
{:else if asked.form === 'outcome'}<Outcome title={asked.title} answer={asked.answer} {onclose} />{/if}
