import { mount } from 'svelte';
import App from './App.svelte';
import './styles/tokens.css';
import './styles/base.css';
import * as api from './lib/api';
import { words } from './words';
import { clock } from './state/clock.svelte';
import { live } from './state/live.svelte';
import { momentFor, past } from './state/past.svelte';
import { route } from './state/route.svelte';
import { sessions } from './state/session.svelte';

api.connect({
  csrfToken: () => sessions.csrfToken,
  at: momentFor,
  isReadOnly: () => route.at !== null,
  onServerTime: (now, sentAt, receivedAt) => {
    clock.sample(now, sentAt, receivedAt);
    live.heard();
  },
  onPastTime: (at, time) => past.learn(at, time),
  onProgress: (share) => (past.progress = share),
  onSignedOut: () => sessions.ended(),
  acceptsHarm: async (harm) => (await import('./state/harm')).acceptsHarm(harm),
});

document.documentElement.lang = words.locale;
const target = document.getElementById('console');
if (target === null) throw new Error('index.html has no #console');
mount(App, { target });
void sessions.load();
