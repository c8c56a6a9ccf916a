<!-- The outages of a server or a customer, and what the log says of it, the newest first. -->
<script lang="ts">
  import type { components } from '$openapi';
  import { words } from '../../../words';
  import * as api from '../../../lib/api';
  import { safeText } from '../../../lib/text';
  import { Polled } from '../../../state/polled.svelte';
  import { route } from '../../../state/route.svelte';
  import { isProvider, mayInOwn } from '../../../state/session.svelte';
  import Loading from '../../../components/Loading.svelte';
  import Section from '../../../components/Section.svelte';
  import Timestamp from '../../../components/Timestamp.svelte';
  import EmptyState from '../../compute/EmptyState.svelte';
  import Sentence from '../../cluster/events/Sentence.svelte';
  import Outages from './Outages.svelte';

  const { server, customer }: { server?: string; customer?: string } = $props();

  const PER = 25;
  const texts = words.outages;
  const wanted = $derived({
    of: server === undefined ? `customer:${customer}` : `server:${server}`,
    routine: 'false',
    only_matching: 'true',
    until: route.params.get('before'),
    per: PER,
  });
  const mayRead = $derived(mayInOwn('log.read'));
  const log = new Polled<components['schemas']['EntryList']>(
    () => (mayRead ? `/log${api.query(wanted)}` : null),
    { idleMs: 15_000 },
  );
  $effect(() => log.follow());
</script>

<Outages {server} {customer} />
{#if mayRead}
  <Section title={texts.timeline}>
    <Loading resource={log} />
    {#if log.value?.items.length === 0}<EmptyState text={texts.nothingHappened} />
    {:else if log.value !== null}
      <table class="rows" aria-label={texts.timeline}>
        <thead>
          <tr><th>{words.events.time}</th><th>{words.events.happened}</th><th>{words.events.by}</th></tr>
        </thead>
        <tbody>
          {#each log.value.items as { index, at, by, caused_by: cause, events } (index)}
            <tr>
              <th scope="row" class="first"><Timestamp {at} /></th>
              <td class="wide">
                {#each events as event, index (index)}<p><Sentence {event} /></p>{/each}
              </td>
              <td>
                {#if by !== null}<bdi>{safeText(by)}</bdi>
                {:else if cause !== null && isProvider()}<a href="/events?page={cause}&open={cause}">
                    {texts.because(cause)}
                  </a>{/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {/if}
    {#if log.value?.next}<p><a href={route.with({ before: log.value.next })}>{texts.older}</a></p>{/if}
  </Section>
{/if}
