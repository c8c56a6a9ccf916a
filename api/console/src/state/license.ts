/**
 * The cluster's licence. The frame of the console keeps it up to date, for users who may see hosts.
 */

import type { Licensing } from '../lib/license';
import { Resource } from './resource.svelte';

/** It changes rarely, and its state changes without an event. */
const POLL_MS = 30_000;

export const licensing = new Resource<Licensing>(() => '/license', { every: POLL_MS });
