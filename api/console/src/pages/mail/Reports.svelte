<!-- Which notifications are mailed, where and when. -->
<script lang="ts">
  import { words } from '../../words';
  import * as api from '../../lib/api';
  import type { Notifications } from '../../lib/dto';
  import { may } from '../../state/session.svelte';
  import Checkbox from '../../components/Checkbox.svelte';
  import Field from '../../components/Field.svelte';
  import Form from './Form.svelte';
  import Group from './Group.svelte';
  import { Edits } from './edits.svelte';
  import { readRecipients, reportFields } from './mail';

  const { settings, reload }: { settings: Notifications; reload: () => Promise<void> } = $props();

  const texts = words.notifications;
  const id = $props.id();
  const ZONES = [...new Set(['UTC', ...Intl.supportedValuesOf('timeZone')])];
  const ownZone = new Intl.DateTimeFormat().resolvedOptions().timeZone;
  const edits = new Edits(
    () => reportFields(settings),
    () => reload(),
  );

  const fields = $derived(edits.fields);

  /** Only changed fields are sent, so that the changes of others stay. */
  async function save(): Promise<void> {
    const { recipients, ...others } = edits.changed;
    await edits.save(() =>
      api.write(
        'PUT',
        '/notifications',
        recipients === undefined ? others : { ...others, recipients: readRecipients(recipients) },
      ),
    );
  }
</script>

{#snippet offer(name: 'time_zone' | 'console_url', value: string)}
  <button
    type="button"
    class="button"
    aria-disabled={fields[name] === value}
    onclick={() => (fields[name] = value)}
  >
    {texts.use(value)}
  </button>
{/snippet}

<Form name={texts.parts.reports} needs="settings.edit" {edits} onsubmit={save}>
  <Group name={words.titles.notifications} about={texts.enabledHelp}>
    <Checkbox label={texts.enabled} bind:checked={fields.enabled} />
  </Group>
  <Group name={texts.recipients} about={texts.recipientsHelp} error={edits.about('recipients')}>
    <Field
      name="recipients"
      inputmode="email"
      autocapitalize="off"
      label={texts.addresses}
      hint={texts.addressesHint}
      sending={edits}
      bind:value={fields.recipients}
    />
  </Group>
  <Group name={texts.attacks} about={texts.attacksHelp}>
    <Checkbox label={texts.eachAttack} bind:checked={fields.each_attack} />
  </Group>
  <Group name={texts.summary} about={texts.dailyHelp} error={edits.about('daily_at', 'time_zone')}>
    <Checkbox label={texts.daily} bind:checked={fields.daily_summary} />
    <div class="beside">
      <div class="short">
        <Field
          name="daily_at"
          type="time"
          label={texts.dailyAt}
          sending={edits}
          bind:value={fields.daily_at}
        />
      </div>
      <Field
        name="time_zone"
        list={id}
        autocapitalize="off"
        label={texts.timeZone}
        sending={edits}
        bind:value={fields.time_zone}
      />
      {#if may('settings.edit')}{@render offer('time_zone', ownZone)}{/if}
    </div>
    <datalist {id}>
      {#each ZONES as zone (zone)}<option value={zone}></option>{/each}
    </datalist>
  </Group>
  <Group name={texts.links} about={texts.linksHelp} error={edits.about('console_url')}>
    <div class="beside">
      <Field
        name="console_url"
        inputmode="url"
        autocapitalize="off"
        label={texts.consoleUrl}
        disabled={!may('mail.edit')}
        sending={edits}
        bind:value={fields.console_url}
      />
      {#if may('settings.edit') && may('mail.edit')}{@render offer('console_url', location.origin)}{/if}
    </div>
    {#if may('settings.edit') && !may('mail.edit')}<p class="dim small">{texts.needs('mail.edit')}</p>{/if}
  </Group>
</Form>
