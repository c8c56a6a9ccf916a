<!-- What a host lacks, and the form or the command that brings it. -->
<script lang="ts">
  import { words } from '../../words';
  import { copyText } from '../../lib/clipboard';
  import { route } from '../../state/route.svelte';
  import { may } from '../../state/session.svelte';
  import type { Lack } from './dto';
  import { lackOf, lacksOnlyPool } from './readiness';
  import Reason from './Reason.svelte';
  import Remark from './Remark.svelte';

  const { lack, about, tone = 'warn' }: { lack: Lack; about: string; tone?: 'plain' | 'warn' } = $props();

  const HAVE_THE_FORM = ['/storage', '/setup'];
  const texts = words.readiness;
  let copied = $state(false);
</script>

<Remark {tone}>
  <p><strong>{about}:</strong> <Reason {...lackOf(lack)} /></p>
  {#if !lacksOnlyPool(lack)}
    <p class="dim small">{texts.runThere}</p>
    <p class="remedy">
      <code>{lack.remedy}</code>
      <button type="button" class="button small" onclick={async () => (copied = await copyText(lack.remedy))}>
        {copied ? words.copied : words.copy}
      </button>
    </p>
  {:else if may('storage.edit') && !HAVE_THE_FORM.includes(route.path)}
    <p><a href="/storage">{texts.addPool}</a></p>
  {/if}
</Remark>

<style>
  .remedy {
    display: flex;
    align-items: flex-start;
    gap: 8px;
    margin-top: 6px;
  }

  code {
    padding: 3px 10px;
    border: 1px solid var(--line);
    border-radius: var(--round);
    background: var(--panel);
  }
</style>
