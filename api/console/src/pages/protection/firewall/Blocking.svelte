<!-- What is blocked, for how long, and what a block closes. -->
<script lang="ts">
  import { words } from '../../../words';
  import { formatPorts, formatSpan, formatSpans, readNumber, readPorts, readSpans } from './fields';
  import { PRESETS, presetOf, type Preset, type Settings } from './settings';
  import RadioGroup from '../../../components/RadioGroup.svelte';
  import Setting from './Setting.svelte';
  import TextSetting from './TextSetting.svelte';
  import UserAgents from './UserAgents.svelte';

  const { settings, onchange }: { settings: Settings; onchange: (part: Partial<Settings>) => void } =
    $props();

  const { fields, about, right, modes, scopes, presets } = words.firewall;

  const preset = $derived(presetOf(settings));
  const steps = $derived(settings.block_seconds.map(formatSpan));
</script>

<Setting name={fields.mode} about={about.mode}>
  <RadioGroup
    options={[
      { value: 'block', ...modes.block },
      { value: 'watch', ...modes.watch },
    ]}
    value={settings.mode}
    onchange={(mode) => onchange({ mode })}
  />
</Setting>

<Setting name={fields.preset} about={about.preset}>
  <RadioGroup
    options={(Object.keys(PRESETS) as Preset[]).map((name) => ({ value: name, ...presets[name] }))}
    value={preset}
    onchange={(name) => onchange(PRESETS[name])}
  />
  {#if preset === null}<p class="dim own">{words.firewall.ownPreset}</p>{/if}
</Setting>

<TextSetting
  name={fields.sipPorts}
  about={about.sipPorts}
  right={right.sipPorts}
  value={settings.sip_ports}
  read={readPorts}
  show={formatPorts}
  onchange={(sip_ports) => onchange({ sip_ports })}
/>

<TextSetting
  name={fields.badRegistrations}
  about={about.badRegistrations}
  right={right.badRegistrations}
  value={settings.bad_registrations_per_minute}
  read={(text) => readNumber(text, 1, 1000)}
  show={String}
  onchange={(bad_registrations_per_minute) => onchange({ bad_registrations_per_minute })}
  size="short"
  numeric
/>

<TextSetting
  name={fields.blockTime}
  about={about.blockTime}
  right={right.blockTime}
  value={settings.block_seconds}
  read={readSpans}
  show={formatSpans}
  onchange={(block_seconds) => onchange({ block_seconds })}
  means={words.firewall.steps(steps)}
/>

<TextSetting
  name={fields.threshold}
  about={about.threshold}
  right={right.threshold}
  value={settings.block_threshold}
  read={(text) => readNumber(text, 0, 32)}
  show={String}
  onchange={(block_threshold) => onchange({ block_threshold })}
  size="short"
  numeric
  means={words.firewall.permanentAfter(settings.block_threshold)}
/>

<Setting name={fields.scope} about={about.scope}>
  <RadioGroup
    options={[
      { value: 'signalling', ...scopes.signalling },
      { value: 'servers', ...scopes.servers },
      { value: 'everything', ...scopes.everything },
    ]}
    value={settings.block_scope}
    onchange={(block_scope) => onchange({ block_scope })}
  />
</Setting>

<UserAgents
  agents={settings.blocked_user_agents}
  onchange={(blocked_user_agents) => onchange({ blocked_user_agents })}
/>

<TextSetting
  name={fields.quorum}
  about={about.quorum}
  right={right.quorum}
  value={settings.feed_quorum}
  read={(text) => readNumber(text, 1, 16)}
  show={String}
  onchange={(feed_quorum) => onchange({ feed_quorum })}
  size="short"
  numeric
/>

<style>
  .own {
    padding: 4px 10px;
  }
</style>
