/** The API's types of virtual servers and their copies. */

import type { components } from '$openapi';

type Schemas = components['schemas'];

export type Vps = Schemas['Vps'];
export type VpsWithUsage = Schemas['VpsWithUsage'];
export type Nic = Schemas['VpsNic'];
export type Filtered = Schemas['FilteredPackets'];
export type VpsAddress = Schemas['VpsAddress'];
export type Task = Schemas['VpsTask'];
export type Started = Schemas['VpsTaskStarted'];
export type Created = Schemas['VpsCreated'];
export type Point = Schemas['Point'];
export type Rate = Schemas['TransferRate'];
export type Lack = Schemas['Lack'];
export type HostStorage = Schemas['HostStorage'];
export type Pool = Schemas['Pool'];
export type Capacity = Schemas['ClusterCapacity'];
export type Quotas = Schemas['PartitionQuotas'];
export type Templates = Schemas['TemplateList'];
export type Network = Schemas['VpsNetwork'];
export type Image = Schemas['Image'];
export type Job = Schemas['Schedule'];
export type Run = Schemas['Run'];
export type RunWithTasks = Schemas['RunWithTasks'];
export type RunStarted = Schemas['RunStarted'];
export type Measured = Schemas['LinkMeasured'];
export type Dataset = Schemas['Dataset'];
export type History = Schemas['VpsHistory'];
export type HostLoad = Schemas['HostLoad'];
export type HostServers = Schemas['HostServers'];
export type HostTasks = Schemas['HostTasksStarted'];
export type DatasetWritten = Schemas['DatasetWritten'];
export type Site = Schemas['Site'];
export type SiteInvitation = Schemas['SiteInvitation'];
export type SiteRemoval = Schemas['SiteRemoval'];
export type SitePoint = Schemas['SitePoint'];
export type SitePoints = Schemas['SitePoints'];
export type SiteTasks = Schemas['SiteTasksStarted'];
export type PoolAdoption = Schemas['PoolAdoption'];
export type Holding = Schemas['Holding'];
export type HoldingAdopted = Schemas['HoldingAdopted'];
