/**
 * The API's types, which `npm run types` generates from its OpenAPI document, under shorter names.
 */

import type { components } from '$openapi';

type Schemas = components['schemas'];

export type Session = Schemas['Session'];
export type Credentials = Schemas['PostSession'];
export type Me = Schemas['Me'];
export type Privilege = Schemas['Privilege'];
export type User = Schemas['User'];
export type UserWritten = Schemas['UserWritten'];
export type UserRole = Schemas['Role'];
export type Customer = Schemas['Partition'];
export type ApiToken = Schemas['ApiToken'];
export type AuditRecord = Schemas['AuditRecord'];
export type Summary = Schemas['Summary'];
export type Block = Schemas['Block'];
export type Attack = Schemas['Attack'];
export type Cluster = Schemas['Cluster'];
export type Host = Schemas['Host'];
export type Protection = Schemas['Protection'];
export type Written = Schemas['Written'];
export type Blocked = Schemas['Blocked'];
export type PostBlock = Schemas['PostBlock'];
export type Explanation = Schemas['Explanation'];
export type Endpoint = Schemas['Endpoint'];
export type EndpointCount = Schemas['EndpointCount'];
export type KnownSource = Schemas['Standing'];
export type CustomerCount = Schemas['CustomerCount'];
export type BlockedCountry = Schemas['BlockedCountry'];
export type Unblocked = Schemas['Unblocked'];
export type SetupFacts = Schemas['Setup'];
export type MailServer = Schemas['MailServer'];
export type Notifications = Schemas['Notifications'];
export type Outbox = Schemas['Outbox'];
export type Trial = Schemas['Trial'];
export type Alert = Schemas['ClusterAlert'];
export type Affected = Alert['affected'][number];
export type Fate = NonNullable<Affected['fate']>;
export type Service = Schemas['Service'];
export type Trunk = Schemas['Trunk'];
export type Phone = Schemas['Phone'];
export type FailingAccount = Schemas['FailingAccount'];
export type PhoneList = Schemas['PhoneList'];

export type AttackType = Attack['type'];
export type Rule = Attack['rule'];
export type Evidence = Attack['evidence'];
export type Sanction = Block['sanction'];
export type Role = Host['role'];
export type FirewallMode = Host['firewall']['mode'];

/** The selection list shows the types in this order. */
export const ATTACK_TYPES: readonly AttackType[] = ['REGISTER', 'OPTIONS', 'INVITE', 'TFTP', 'DNS', 'OTHER'];

export interface Page<Item> {
  items: Item[];
  total: number;
  as_of: number;
  now: string;
}

/** Messages that only the stream has: the OpenAPI document has no schemas for them. */
export interface Release {
  address: string;
  cause: 'expired' | 'manual';
  log_index: number;
}

export interface Delisted {
  list: 'allow' | 'deny';
  network: string;
  cause: 'expired' | 'manual';
  log_index: number;
}

export interface Hello {
  build: string;
  as_of: number;
  now: string;
}

/** One message of the live stream. */
export type LiveEvent =
  | { kind: 'hello'; data: Hello }
  | { kind: 'attack'; data: Attack }
  | { kind: 'block' | 'denied'; data: Block }
  | { kind: 'release'; data: Release }
  | { kind: 'delisted'; data: Delisted }
  | { kind: 'hosts'; data: Page<Host> }
  | { kind: 'allowed' | 'settings' | 'resync'; data: unknown };

export const LIVE_EVENT_KINDS: readonly LiveEvent['kind'][] = [
  'hello',
  'attack',
  'block',
  'release',
  'denied',
  'allowed',
  'delisted',
  'settings',
  'hosts',
  'resync',
];
