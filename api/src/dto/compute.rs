//! The answers about virtual servers, their tasks and their copies. The command line reads them.
//!
//! A client may be older or newer than its host. So each struct ignores unknown members and has a
//! default for missing ones, and a state or a kind is a string. A doc comment is the description
//! in the OpenAPI document: run `make openapi` after a change.

#![expect(missing_docs, reason = "a member whose name says all has no description")]

mod customer;
mod failover;
mod figures;
mod filter;
mod holding;
mod host_servers;
mod image;
mod network;
mod point;
mod quota;
mod schedule;
mod service;
mod site;
mod storage;
mod task;
mod usage;
mod vps;

pub use api_types::Time;

pub use self::customer::{
    BlockCause, FirstUser, PartitionAdded, PartitionAddress, PartitionBlock, PartitionChanged,
    PartitionContents, PartitionCountries, PartitionListEntry,
};
pub use self::failover::VpsFailover;
pub use self::figures::{HostLoad, HostProcess, VpsFigures, VpsHistory};
pub use self::filter::FilteredPackets;
pub use self::holding::{Holding, HoldingAdopted, HoldingNetwork, PoolAdoption};
pub(crate) use self::host_servers::has_left;
pub use self::host_servers::{DrainedVps, HostLease, HostServers, HostTasksStarted, SkippedVps};
pub use self::image::{Image, ImagePlace};
pub use self::network::{MissingBridge, VpsNetwork};
pub use self::point::{Point, PointCheck, VpsBackup, VpsExposure};
pub use self::quota::{Amounts, ClusterCapacity, HostCapacity, PartitionQuotas};
pub use self::schedule::{
    Dataset, DatasetRepository, DatasetWritten, LinkMeasured, Run, RunStarted, RunWithTasks, Schedule, Slot,
};
pub use self::service::{Phone, PhoneList, Service, Trunk, VpsEndings};
pub(crate) use self::site::site_of;
pub use self::site::{
    Site, SiteInvitation, SiteNetwork, SitePoint, SitePoints, SiteRemoval, SiteServer, SiteTasksStarted,
    TakeoverChange,
};
pub use self::storage::{Ability, HostStorage, Lack, Pool, Template, TemplateList};
pub use self::task::{IdleWait, NewSipAccount, TransferRate, VpsCreated, VpsTask, VpsTaskStarted};
pub use self::usage::{MonthUsage, UsageRow};
pub use self::vps::{
    Vps, VpsAddress, VpsLoad, VpsNic, VpsProcess, VpsRecovery, VpsStop, VpsStorage, VpsWithUsage,
};
pub use super::attack::HostName;

use std::sync::Arc;

use engine_protocol::Progress;
use log_format::event::{self, HostRole, Text};
use log_format::ids::{HostId, JobId, VpsId};
use log_format::time::Timestamp;
use projections::decide::{Compute, HostState};
use projections::read::ReadModels;
use serde::{Deserialize, Serialize};

use crate::ports::HostHealth;

/// A virtual server's id and name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsName {
    pub id: String,
    pub name: String,
}

/// Why a server, a task or a check has failed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsProblem {
    #[cfg_attr(test, schemars(extend("enum" = event::ProblemCode::ALL.map(event::ProblemCode::name))))]
    pub code: String,
    pub detail: String,
}

/// Builds the API's responses about virtual servers from the read models at one point in time.
#[derive(Clone, Copy)]
pub(crate) struct ComputeView<'a> {
    pub(crate) views: &'a ReadModels,
    pub(crate) compute: &'a Compute,
    pub(crate) now: Timestamp,
    /// The progress that hosts report for the current step of each running task.
    pub(crate) progress: &'a [(JobId, Progress)],
    /// What hosts have last seen of their servers.
    pub(crate) health: &'a [(HostId, Arc<HostHealth>)],
    /// Whether the read models are those of an earlier time, of which no host reports anything.
    pub(crate) is_past: bool,
}

impl<'a> ComputeView<'a> {
    pub(crate) const fn new(views: &'a ReadModels, now: Timestamp) -> Self {
        Self { views, compute: &views.compute, now, progress: &[], health: &[], is_past: false }
    }

    pub(crate) fn host_name(self, host: HostId) -> String {
        self.views.hosts.get(host).map(|row| row.name.visible()).unwrap_or_default()
    }

    pub(crate) fn host(self, host: HostId) -> HostName {
        HostName { id: host.to_string(), name: self.host_name(host) }
    }

    pub(crate) fn is_active(self, host: HostId) -> bool {
        self.views.hosts.get(host).is_some_and(|row| row.state == HostState::Active)
    }
}

/// The hosts that may run virtual servers: all except removed and sensor-only ones.
pub(crate) fn hosts_for_servers(views: &ReadModels) -> impl Iterator<Item = HostId> {
    let rows =
        views.hosts.rows().filter(|row| row.state != HostState::Removed && row.role != HostRole::SensorOnly);
    rows.map(|row| row.host)
}

impl VpsName {
    pub fn new(id: VpsId, name: &str) -> Self {
        Self { id: id.to_string(), name: name.to_owned() }
    }
}

impl From<&event::Problem> for VpsProblem {
    fn from(problem: &event::Problem) -> Self {
        Self { code: problem.code.name().to_owned(), detail: escape_for_display(&problem.detail) }
    }
}

/// Formats a duration in its two largest units, such as `2 h 5 min`.
pub fn seconds_in_words(seconds: u64) -> String {
    let units = [(86_400, "d"), (3_600, "h"), (60, "min"), (1, "s")];
    let mut left = seconds;
    let counts = units.into_iter().skip_while(|(length, _)| seconds < *length && *length != 1).take(2).map(
        |(length, unit)| {
            let count = left / length;
            left %= length;
            (count, unit)
        },
    );
    let shown = counts.enumerate().filter(|(place, (count, _))| *place == 0 || *count != 0);
    shown.map(|(_, (count, unit))| format!("{count} {unit}")).collect::<Vec<_>>().join(" ")
}

/// Makes untrusted text from another host or a virtual server safe to display.
pub fn escape_for_display(text: &str) -> String {
    text.split_inclusive(|_| true).map(|character| Text::new(character.as_bytes()).visible()).collect()
}
