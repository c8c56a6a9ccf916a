<!-- All answers on one page, and the button that applies them. -->
<script lang="ts">
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import type { SetupFacts } from '../../../lib/dto';
  import { Problem } from '../../../lib/problem';
  import { sentence } from '../../../lib/text';
  import { hosts } from '../../../state/cluster.svelte';
  import ErrorMessage from '../../../components/ErrorMessage.svelte';
  import { formatPorts } from '../../protection/firewall/fields';
  import { same, valuesOf, type Settings } from '../../protection/firewall/settings';
  import { allowed, type Answers, type Step } from './plan';

  interface Props {
    settings: Settings;
    wanted: Settings;
    facts: SetupFacts | null;
    answers: Answers;
    hrefOf: (step: Step) => string;
    ondone: () => void;
    /** Called when another user has changed the settings meanwhile. */
    onstale: () => void;
  }

  const { settings, wanted, facts, answers, hrefOf, ondone, onstale }: Props = $props();

  const texts = words.setup.summary;
  /** The API takes at most this many networks at once. */
  const AT_ONCE = 64;

  let busy = $state(false);
  let problem = $state<string | null>(null);

  const networks = $derived(allowed(answers, facts));
  const refused = $derived(hosts.writesRefused);
  const rows = $derived<{ step: Step; name: string; value: string }[]>([
    { step: 'phones', name: words.firewall.fields.sipPorts, value: formatPorts(wanted.sip_ports) },
    { step: 'own', name: texts.allowed, value: networks.join(', ') || texts.noNetworks },
    { step: 'mode', name: words.firewall.fields.mode, value: words.setup.modes[wanted.mode].name },
  ]);

  async function apply(): Promise<void> {
    if (busy || refused !== null) return;
    busy = true;
    problem = null;
    try {
      // The user's addresses are allowed first, so that no block can hit them in between.
      for (let from = 0; from < networks.length; from += AT_ONCE) {
        const items = networks.slice(from, from + AT_ONCE).map((network) => ({ network, note: texts.note }));
        await api.write('POST', '/lists/allow', { items });
      }
      if (!same(valuesOf(settings), valuesOf(wanted))) {
        await api.write('PUT', '/settings/firewall', valuesOf(wanted), {
          'if-match': `"${settings.version}"`,
        });
      } else if (!settings.chosen) {
        // Every browser offers the first run until a user has chosen settings.
        await api.write('POST', '/settings/firewall/confirm', {});
      }
      ondone();
    } catch (cause) {
      if (!(cause instanceof Problem)) throw cause;
      problem = cause.status === 412 ? texts.stale : sentence(cause.message);
      if (cause.status === 412) onstale();
    } finally {
      busy = false;
    }
  }
</script>

<dl>
  {#each rows as { step, name, value } (step)}
    <div>
      <dt>{name}</dt>
      <dd>{value}</dd>
      <dd><a href={hrefOf(step)} aria-label={texts.changeNamed(name)}>{texts.change}</a></dd>
    </div>
  {/each}
</dl>
<p class="dim">{texts.rest} <a href="/settings/firewall">{words.firewall.title}</a></p>
<p class="problem" role="alert"><ErrorMessage text={problem ?? ''} /></p>
<div class="buttons">
  <a class="button" href={hrefOf('mode')}>{words.setup.back}</a>
  <button
    type="button"
    class="button main"
    aria-disabled={busy || refused !== null}
    title={refused}
    onclick={apply}
  >
    {busy ? texts.applying : texts.apply}
  </button>
</div>

<style>
  dl {
    margin-block: 8px 12px;
  }

  dl div {
    display: grid;
    grid-template-columns: 180px minmax(0, 1fr) auto;
    gap: 2px 16px;
    padding-block: 10px;
    border-top: 1px solid var(--line);
  }

  dt {
    color: var(--dim);
  }

  dd {
    overflow-wrap: anywhere;
  }

  .problem {
    color: var(--bad);
  }

  .buttons {
    display: flex;
    gap: 8px;
    margin-top: 24px;
  }

  @media (max-width: 560px) {
    dl div {
      grid-template-columns: minmax(0, 1fr) auto;
    }

    dt {
      grid-column: 1 / -1;
    }

    .buttons > * {
      flex: 1;
    }
  }
</style>
