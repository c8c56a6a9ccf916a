<!-- The webhook's URL, the body that it gets, and a test of it. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Notifications } from '../../lib/dto';
  import { safeText } from '../../lib/text';
  import { Resource } from '../../state/resource.svelte';
  import { may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import Field from '../../components/Field.svelte';
  import Loading from '../../components/Loading.svelte';
  import RadioGroup from '../../components/RadioGroup.svelte';
  import { refuse } from '../compute/fields';
  import { readWebhook } from '../protection/firewall/fields';
  import Setting from '../protection/firewall/Setting.svelte';
  import Form from './Form.svelte';
  import Group from './Group.svelte';
  import Outcome from './Outcome.svelte';
  import { Edits } from './edits.svelte';
  import { Test } from './test.svelte';

  const { settings, reload }: { settings: Notifications; reload: () => Promise<void> } = $props();

  const texts = words.notifications;
  const options = (['json', 'slack', 'discord'] as const).map((value) => ({ value, ...texts.forms[value] }));
  const firewall = new Resource<components['schemas']['FirewallSettings']>(() => '/settings/firewall', {
    changedBy: ({ kind }) => kind === 'settings',
  });
  const edits = new Edits(
    () => ({ webhook: firewall.value?.webhook ?? '', webhook_form: settings.webhook_form }),
    async () => void (await Promise.all([reload(), firewall.load()])),
  );
  const test = new Test('/webhook/test');

  $effect(() => firewall.follow());

  const url = $derived(firewall.value?.webhook);
  const refused = $derived(url === '' ? texts.noUrl : edits.isChanged ? texts.saveFormFirst : null);

  /** The host keeps the URL among the firewall's settings. */
  async function save(): Promise<void> {
    const { webhook: typed, ...rest } = edits.changed;
    if (typed !== undefined) {
      const webhook = readWebhook(typed) ?? refuse('webhook', texts.notUrl(safeText(typed)));
      await api.write('PATCH', '/settings/firewall', { webhook });
    }
    if (rest.webhook_form !== undefined) await api.write('PUT', '/notifications', rest);
  }
</script>

<Loading resource={firewall} />
<Form name={texts.parts.webhook} needs="settings.edit" {edits} onsubmit={() => edits.save(save)}>
  <Group name={texts.parts.webhook} about={texts.urlHelp} error={edits.about('webhook')}>
    <Field
      name="webhook"
      inputmode="url"
      autocapitalize="off"
      label={texts.url}
      maxlength={600}
      disabled={firewall.value === null}
      sending={edits}
      bind:value={edits.fields.webhook}
    />
  </Group>
  <Setting name={texts.form} about={texts.formHelp} error={edits.about('webhook_form')}>
    <RadioGroup
      {options}
      value={edits.fields.webhook_form}
      onchange={(form) => (edits.fields.webhook_form = form)}
    />
  </Setting>
</Form>
{#if may('settings.edit')}
  <Group name={texts.test} about={texts.webhookTestHelp}>
    <p><ActionButton {refused} onclick={() => test.send()}>{texts.sendWebhookTest}</ActionButton></p>
    {#if refused !== null}<p class="dim small">{refused}</p>{/if}
  </Group>
  <Outcome {test} accepted={texts.webhookAccepted} />
{/if}
