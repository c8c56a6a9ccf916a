<!-- Shows the open form of a site's page. -->
<script lang="ts">
  import type { Site } from '../compute/dto';
  import AddForm from './AddForm.svelte';
  import type { OpenForm, FormRequest } from './open-form';
  import FailbackForm from './FailbackForm.svelte';
  import InviteForm from './InviteForm.svelte';
  import MapForm from './MapForm.svelte';
  import Outcome from './Outcome.svelte';
  import RemoveForm from './RemoveForm.svelte';
  import TakeoverForm from './TakeoverForm.svelte';
  import TermsForm from './TermsForm.svelte';

  const { site, request, openForm }: { site: Site; request: FormRequest; openForm: OpenForm } = $props();

  const onclose = () => openForm(null);
</script>

{#if request.form === 'pair'}{#if site.role === 'target'}<AddForm {site} {onclose} />{:else}<InviteForm
      {site}
      {onclose}
    />{/if}
{:else if request.form === 'terms'}<TermsForm {site} {onclose} />
{:else if request.form === 'remove'}<RemoveForm {site} {onclose} />
{:else if request.form === 'map'}<MapForm {site} mapping={request.mapping} {onclose} />
{:else if request.form === 'takeover'}<TakeoverForm
    {site}
    servers={request.servers}
    point={request.point}
    {openForm}
  />
{:else if request.form === 'failback'}<FailbackForm {site} servers={request.servers} {openForm} />
{:else if request.form === 'outcome'}<Outcome title={request.title} answer={request.answer} {onclose} />{/if}
