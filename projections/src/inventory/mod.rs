//! The records that every other subject builds on: hosts, pools, images, servers, tasks, snapshots
//! and leftovers. See docs/internals/tasks.md.
//!
//! Only applying the log's events (the *fold*) changes an [`Inventory`]. Every host must reach the
//! same state from the same log, so the fold reads no clock and makes no decision. `Rules` reads
//! the state, and turns a command into events or a refusal.
//!
//! A *place* is a host with one of its pools. A *leftover* is a volume or snapshot that a host has
//! yet to remove. A server's *epoch* rises when it gets another host or volume, so that late
//! requests are refused. A host is *silent* when the cluster receives nothing from it, and *away*
//! when it is silent or has announced its stop. A *job* is a schedule of replication or backups.

pub(crate) mod alerts;
mod batches;
mod capacity;
mod cluster;
mod derived;
mod drains;
pub(crate) mod endpoints;
pub(crate) mod event_text;
mod faults;
mod history;
mod host_transfer;
mod hosts;
mod images;
mod leftovers;
mod limits;
mod options;
mod placement;
mod points;
mod pools;
mod ports;
mod reachability;
mod report;
mod rules;
mod server;
mod service;
mod shared_pools;
mod steps;
mod task;
mod task_fold;
mod task_limits;
mod task_queries;
mod task_rules;
mod values;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use log_format::event::{HostFault, Leftover, Pool, RecoveryPoint};
use log_format::ids::{HostId, Level, ServerId, TaskId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use self::capacity::Capacities;
use self::derived::Derived;

pub(crate) use alerts::AlertContext;
pub use alerts::{AlertTarget, Findings, with_error, with_servers};
pub use batches::Batch;
pub(crate) use batches::MAX_ITEMS;
pub(crate) use capacity::paired_with;
pub use drains::Drain;
pub use endpoints::{Endpoint, Endpoints, MAX_ENDPOINT_NAME, MAX_ENDPOINTS};
pub(crate) use event_text::{server_phrase, task_phrase};
pub use faults::OutageReason;
pub(crate) use history::{DAY, History};
pub use history::{EffectiveDefaults, TestTimes};
pub(crate) use host_transfer::HostTransfer;
pub(crate) use hosts::FAILOVER_REASON;
pub use hosts::{COLD_START_WAIT, EngineHost, HostLeases};
pub use images::AddedImage;
pub(crate) use images::engine_for;
pub(crate) use leftovers::{last_snapshots_of, leftover_in, snapshot_leftover};
pub(crate) use limits::Imposed;
pub use limits::Limits;
pub(crate) use options::{check_option, is_looser, normalised};
pub(crate) use placement::Requirements;
pub(crate) use pools::check_pool_size;
pub(crate) use ports::{
    TOO_MANY_RULES, TOO_MANY_SOURCES, collides, exceeded_limit, is_valid_port_range,
    normalized_sources, source_error,
};
pub(crate) use reachability::{is_of_source, lost_event};
pub use report::{Choice, FencingReport, Report, RoutineResult, ServiceReport, UsageReport};
pub(crate) use rules::{Decided, Rules, TaskEndings};
pub(crate) use server::ip_addresses;
pub use server::{Server, ServerPhase};
pub(crate) use service::ServiceFacts;
pub use service::{RecordedTestCall, TestCalls};
pub use shared_pools::Recovery;
pub(crate) use steps::task_planned_event;
pub use task::{StepResult, Task};
pub use task_rules::MAX_DEADLINE_SECONDS;
pub(crate) use task_rules::{is_transient, server_busy_error};
pub use values::{CYCLES, DEFAULT_GRACE, DEFAULT_MEMORY, MAX_GRACE};
pub(crate) use values::{
    LONGEST_NAME, MAX_FOUND_POINTS, MAX_SERVERS, check_cycle, check_image_source, check_name,
    check_path, check_range, checked_grace, checked_memory, checked_rules, is_dns_name,
};

/// The state of this subject, which also answers its queries and applies its events.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Inventory {
    hosts: BTreeMap<HostId, EngineHost>,
    leases: BTreeMap<HostId, HostLeases>,
    /// The hosts that were removed from the cluster.
    removed: BTreeSet<HostId>,
    /// The pools that reinstalled hosts had before, and have yet to adopt.
    awaited_pools: BTreeMap<HostId, Vec<Pool>>,
    /// The hosts that do not answer, each with the time of its last contact.
    silent: BTreeMap<HostId, Timestamp>,
    /// The faults of hosts, each with its start time.
    faults: BTreeMap<HostId, BTreeMap<HostFault, Timestamp>>,
    /// The hosts that are being drained, or are getting their servers back.
    drains: BTreeMap<HostId, Drain>,
    capacities: Capacities,
    service_facts: BTreeMap<ServerId, ServiceFacts>,
    images: BTreeMap<String, AddedImage>,
    servers: BTreeMap<ServerId, Server>,
    /// The most recently removed servers, which are known to be off; oldest first.
    #[serde(default)]
    removed_servers: VecDeque<ServerId>,
    #[serde(rename = "jobs")]
    tasks: BTreeMap<TaskId, Task>,
    /// The tasks that have not ended, in the order of their start.
    open: Vec<TaskId>,
    /// The tasks that have ended, in the order of their end.
    ended: VecDeque<TaskId>,
    /// The volumes and snapshots that hosts must remove, each with the task that left it.
    leftovers: BTreeMap<Leftover, Option<TaskId>>,
    /// The snapshots of each server, including deleted servers, the oldest first.
    points: BTreeMap<ServerId, Vec<RecoveryPoint>>,
    /// The open batches and the last ended ones, in the order of their start.
    batches: Vec<Batch>,
    /// The cluster's time zone, which determines when nightly maintenance runs.
    time_zone: Option<String>,
    /// The home country of the cluster, under `None`, and of each customer.
    #[serde(default)]
    homes: BTreeMap<Option<String>, log_format::event::Country>,
    /// Whether the log was created by version 0.2.0 or later; `None` until that is known.
    is_new: Option<bool>,
    #[serde(skip)]
    derived: Derived,
    /// The log's level, which determines the features that apply when events are folded.
    level: Level,
    /// The number of events applied to this state.
    revision: u64,
}
