<!-- What a host lacks, and the command that brings it. -->
<script lang="ts">
  import { words } from '../../words';
  import { copyText } from '../../lib/clipboard';
  import type { Lack } from './dto';
  import Remark from './Remark.svelte';

  const { lack, about, tone = 'warn' }: { lack: Lack; about: string; tone?: 'plain' | 'warn' } = $props();

  let copied = $state(false);
</script>

<Remark {tone}>
  <p><strong>{about}:</strong> {lack.what}</p>
  <p class="remedy">
    <code>{lack.remedy}</code>
    <button type="button" class="button small" onclick={async () => (copied = await copyText(lack.remedy))}>{copied ? words.copied : words.copy}</button>
  </p>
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
