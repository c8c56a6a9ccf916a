<!-- Mails before they are sent: an example of each kind, and the real summaries. -->
<script lang="ts">
  import { words } from '../../words';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import ActionButton from '../../components/ActionButton.svelte';
  import QuerySelect from '../../components/QuerySelect.svelte';
  import MailText from './MailText.svelte';
  import Outcome from './Outcome.svelte';
  import { Test } from './test.svelte';

  const { hasServer }: { hasServer: boolean } = $props();

  const texts = words.notifications;
  const choices = Object.entries({ ...texts.examples, ...texts.summaries }).map(([value, text]) => ({
    value,
    text,
  }));
  const test = new Test('/mail/test');
  /** Mails are English, so other languages show them on request. */
  let isOpen = $state(words.original === '');

  const shown = $derived(
    (choices.find(({ value }) => value === route.params.get('mail')) ?? choices[0])?.value ?? '',
  );
  const isExample = $derived(shown in texts.examples);

  // The result of a test belongs to the mail that was shown.
  $effect(() => {
    void shown;
    test.trial = null;
  });
</script>

<div class="filters">
  <QuerySelect name="mail" label={texts.mail} shown {choices} />
  {#if isExample && may('settings.edit')}<ActionButton
      refused={hasServer ? null : texts.noServer}
      onclick={() => test.send({ example: shown })}
    >
      {texts.sendExample}
    </ActionButton>{/if}
</div>
<p class="dim">{isExample ? texts.exampleHelp : texts.summaryHelp} {texts.textOnly}</p>
<div class="sheets">
  {#if isOpen}{#key shown}<div>
        <MailText path="/mail/{isExample ? 'examples' : 'summaries'}/{shown}" />
      </div>{/key}{:else}<p>
      <button type="button" class="link" onclick={() => (isOpen = true)}>{words.original}</button>
    </p>{/if}
  <Outcome {test} accepted={texts.mailAccepted} />
</div>

<style>
  .filters {
    border-top: 1px solid var(--line);
  }

  .filters :global(:is(label, select.field)) {
    min-width: 0;
    max-width: 100%;
  }

  .sheets {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 16px;
    padding-top: 12px;
  }
</style>
