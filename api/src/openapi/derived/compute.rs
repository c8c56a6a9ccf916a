//! The types of whole requests and answers about virtual servers and customers.

use schemars::SchemaGenerator;

use super::AddSchema;
use crate::dto::alert::Alert;
use crate::dto::compute::{
    ClusterCapacity, Dataset, DatasetWritten, Holding, HoldingAdopted, HostLoad, HostServers, HostStorage,
    HostTasksStarted, Image, LinkMeasured, PartitionQuotas, PhoneList, Point, PoolAdoption, Run, RunStarted,
    RunWithTasks, Schedule, Site, SiteInvitation, SitePoints, SiteRemoval, SiteTasksStarted, TemplateList,
    Vps, VpsCreated, VpsHistory, VpsNetwork, VpsTask, VpsTaskStarted, VpsWithUsage,
};
use crate::dto::page::List;
use crate::routes::COMPUTE_BODIES;

pub(super) const ANSWERS: &[AddSchema] = &[
    SchemaGenerator::subschema_for::<List<Vps>>,
    SchemaGenerator::subschema_for::<VpsWithUsage>,
    SchemaGenerator::subschema_for::<List<VpsTask>>,
    SchemaGenerator::subschema_for::<VpsTaskStarted>,
    SchemaGenerator::subschema_for::<VpsCreated>,
    SchemaGenerator::subschema_for::<crate::dto::compute::PartitionAdded>,
    SchemaGenerator::subschema_for::<crate::dto::compute::PartitionChanged>,
    SchemaGenerator::subschema_for::<crate::dto::compute::PartitionAddress>,
    SchemaGenerator::subschema_for::<List<crate::dto::compute::PartitionBlock>>,
    SchemaGenerator::subschema_for::<List<crate::dto::compute::PartitionListEntry>>,
    SchemaGenerator::subschema_for::<crate::dto::compute::PartitionCountries>,
    SchemaGenerator::subschema_for::<crate::dto::compute::MonthUsage>,
    SchemaGenerator::subschema_for::<List<Image>>,
    SchemaGenerator::subschema_for::<List<Point>>,
    SchemaGenerator::subschema_for::<List<HostStorage>>,
    SchemaGenerator::subschema_for::<TemplateList>,
    SchemaGenerator::subschema_for::<List<VpsNetwork>>,
    SchemaGenerator::subschema_for::<List<Schedule>>,
    SchemaGenerator::subschema_for::<List<Run>>,
    SchemaGenerator::subschema_for::<RunWithTasks>,
    SchemaGenerator::subschema_for::<RunStarted>,
    SchemaGenerator::subschema_for::<LinkMeasured>,
    SchemaGenerator::subschema_for::<List<Dataset>>,
    SchemaGenerator::subschema_for::<PartitionQuotas>,
    SchemaGenerator::subschema_for::<ClusterCapacity>,
    SchemaGenerator::subschema_for::<List<Alert>>,
    SchemaGenerator::subschema_for::<PhoneList>,
    SchemaGenerator::subschema_for::<VpsHistory>,
    SchemaGenerator::subschema_for::<HostLoad>,
    SchemaGenerator::subschema_for::<HostServers>,
    SchemaGenerator::subschema_for::<HostTasksStarted>,
    SchemaGenerator::subschema_for::<DatasetWritten>,
    SchemaGenerator::subschema_for::<PoolAdoption>,
    SchemaGenerator::subschema_for::<List<Holding>>,
    SchemaGenerator::subschema_for::<HoldingAdopted>,
    SchemaGenerator::subschema_for::<List<Site>>,
    SchemaGenerator::subschema_for::<SitePoints>,
    SchemaGenerator::subschema_for::<SiteInvitation>,
    SchemaGenerator::subschema_for::<SiteRemoval>,
    SchemaGenerator::subschema_for::<SiteTasksStarted>,
];

pub(super) const REQUESTS: &[AddSchema] = COMPUTE_BODIES;
