/** Sample answers of the API for the unit tests. */

import type { Server } from '../pages/compute/dto';
import type { Affected, Alert, Attack, Block, Host, Phone, Service, Summary } from './dto';

export const NOW = Date.parse('2026-01-02T03:00:00Z');

export function sampleBlock(change: Partial<Block> = {}): Block {
  return {
    address: '203.0.113.9',
    block_id: '00',
    since: '2026-01-02T02:30:00.000000Z',
    until: '2026-01-02T03:30:00.000000Z',
    sanction: 'block',
    scope: 'address',
    port: null,
    type: 'REGISTER',
    rule: 'bad-registrations',
    evidence: 'proven',
    user_agent: 'friendly-scanner',
    known_user_agent: true,
    count: 12,
    victim: '192.0.2.1',
    strikes: 1,
    threshold: 3,
    by: null,
    note: null,
    log_index: 20,
    enforced_on: ['1'],
    ...change,
  };
}

export function sampleAttack(change: Partial<Attack> = {}): Attack {
  return {
    id: '20.0',
    at: '2026-01-02T02:59:59.000000Z',
    accepted_at: '2026-01-02T02:59:59.100000Z',
    source: '203.0.113.9',
    source_port: 5060,
    victim: '192.0.2.1',
    victim_port: 5060,
    type: 'REGISTER',
    rule: 'bad-registrations',
    evidence: 'proven',
    sanction: 'block',
    user_agent: 'friendly-scanner',
    known_user_agent: true,
    count: 12,
    scope: 'address',
    account: '',
    line: '',
    country: 'NL',
    victim_name: null,
    victim_customer: null,
    host: { id: '1', name: 'zagreb' },
    log_index: 20,
    geo_protection: null,
    host_version: null,
    host_kernel: null,
    ...change,
  };
}

export function sampleHost(change: Partial<Host> = {}): Host {
  return {
    id: '1',
    name: 'zagreb',
    address: '192.0.2.1:7400',
    role: 'follower',
    witness: false,
    status: 'active',
    last_heard_ms: 10,
    unknown_since: null,
    applied: 20,
    commit: 20,
    lag: 0,
    enforced: 20,
    firewall: { mode: 'enforcing', reason: '' },
    sensor: null,
    reports: null,
    version: '0.1.0',
    kernel: '6.1.0',
    geo: null,
    excluded: null,
    drop_delay: null,
    clock_offset_ms: 0,
    authority: null,
    protection: [],
    alerts: [],
    draining: false,
    long_lease_until: null,
    unplugs: true,
    this: false,
    ...change,
  };
}

export function sampleSummary(change: Partial<Summary> = {}): Summary {
  return {
    as_of: 19,
    now: '2026-01-02T03:00:00.000000Z',
    mode: 'block',
    attacks: { last_hour: 1, last_24_hours: 2, total: 3 },
    blocked_now: { dynamic: 1, soft: 0, denied: 0, provisional: 0 },
    attacks_per_minute: Array<number>(60).fill(0),
    by_type: { REGISTER: 3, OPTIONS: 0, INVITE: 0, TFTP: 0, DNS: 0, OTHER: 0 },
    latest_blocks: [],
    latest_attacks: [],
    ...change,
  };
}

export function sampleService(change: Partial<Service> = {}): Service {
  return {
    state: 'answering',
    pbx: null,
    reach: null,
    phones: 42,
    addresses: 3,
    calls: 5,
    blocked_addresses: 0,
    failed_percent: 0,
    failing: [],
    at_least_phones: null,
    unreachable_phones: 0,
    longest_registration_seconds: 120,
    phones_back: null,
    failing_accounts: 0,
    recent_calls: null,
    trunks: [],
    ...change,
  };
}

/** It has only the members that describe a server's state. */
export function sampleServer(change: Partial<Server> = {}): Server {
  const nics = [{ addresses: [{ address: '10.1.0.5' }] }];
  const place = {
    partition: 'acme',
    host: { id: '1', name: 'host1' },
    pool: 'fast',
    address: '10.1.0.5',
    nics,
  };
  return {
    id: 'v1',
    name: 'pbx1',
    ...place,
    state: 'running',
    wanted: 'running',
    off_network: null,
    unreachable: null,
    certificate_names: [],
    home_country: null,
    always_call: [],
    tolls: {
      gap: 'no_home',
      detail: null,
      home_source: null,
      trunk_prefixes: [],
      learned_prefixes: [],
      unreadable_calls: 0,
      stopped: [],
      stops_new: false,
    },
    lost: null,
    check: 'auto',
    service: sampleService(),
    recovery: null,
    backup: null,
    safety: { taken_over: null },
    ...change,
  } as Server;
}

export function sampleAlert(
  kind: string,
  type: Alert['subject']['type'],
  name: string,
  change: Partial<Alert> = {},
): Alert {
  const times = { since: null, ended_at: null, silenced_until: null };
  return {
    id: `${kind} ${name}`,
    kind,
    severity: 'warning',
    subject: { type, id: name, name },
    partition: null,
    host: null,
    servers: [],
    affected: [],
    dismissible: false,
    headline: 'a headline',
    ...times,
    text: 'a text',
    remedy: '`a command`',
    ...change,
  };
}

export function sampleAffected(
  name: string,
  fate: Affected['fate'],
  change: Partial<Affected> = {},
): Affected {
  return {
    server: { id: name, name },
    partition: 'acme',
    fate,
    to: null,
    partition_display_name: null,
    point_age_seconds: null,
    hold: null,
    ...change,
  };
}

export function samplePhone(change: Partial<Phone> = {}): Phone {
  const place = { server: { id: 'v1', name: 'pbx1' }, system: '10.1.0.5', partition: 'acme' };
  return {
    account: '101',
    address: '203.0.113.7',
    port: 5060,
    user_agent: 'Yealink',
    until: '2026-01-02T04:00:00Z',
    registered: true,
    unreachable: false,
    blocked: false,
    ...place,
    ...change,
  };
}
