import type { components } from '$openapi';

type Schemas = components['schemas'];

export type Call = Schemas['CallRecord'];
export type CallList = Schemas['CallList'];
export type Leg = Schemas['CallLeg'];
export type Gap = Schemas['CallGap'];
export type Message = Schemas['TracedMessage'];
export type Trace = Schemas['CallTrace'];
export type Quality = Schemas['CallQuality'];
export type QualityPoint = Schemas['QualityPoint'];
export type Settings = Schemas['CallSettings'];
export type TollFraudSettings = Schemas['TollSettings'];
export type Home = Schemas['Home'];
