//! The commands about virtual servers. They travel between hosts as the log would encode them, so
//! variants are only ever added at the end, and their fields never change:
//! see docs/internals/versions.md.

use std::net::IpAddr;

use log_format::event::{
    BackupExclusion, BridgeState, Condition, Dataset, EngineKind, HostCapabilities, Leftover, Mac, Output,
    OwnRules, PoolSite, Problem, Schedule, Sealed, Source, Step, StoreKind, VpsNetwork, VpsOption,
};
use log_format::ids::{HostId, JobId, Level, PointId, VpsId};
use serde::{Deserialize, Serialize};

/// An address for a virtual server, with its card. The cluster chooses what is not given.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NicRequest {
    /// Its network.
    pub network: Option<String>,
    /// Its address.
    pub address: Option<IpAddr>,
    /// Its MAC address.
    pub mac: Option<Mac>,
}

/// A virtual server to be made. The cluster chooses what is not given.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewVps {
    /// Its name.
    pub name: String,
    /// What it is made from.
    pub source: Source,
    /// Root's password.
    pub password: Option<Sealed>,
    /// Its partition.
    pub partition: Option<String>,
    /// Its host.
    pub host: Option<HostId>,
    /// Its pool.
    pub pool: Option<String>,
    /// Its engine.
    pub engine: Option<EngineKind>,
    /// Its memory.
    pub memory_bytes: Option<u64>,
    /// How long it gets to stop by itself.
    pub grace_seconds: Option<u32>,
    /// Whether `qemu` may emulate the processor.
    pub may_emulate: bool,
    /// Its network card.
    pub card: NicRequest,
    /// Whether it starts once it is made.
    pub is_on: bool,
}

impl NewVps {
    /// A running server with nothing else chosen.
    pub fn named(name: &str, source: Source) -> Self {
        Self {
            name: name.to_owned(),
            source,
            password: None,
            partition: None,
            host: None,
            pool: None,
            engine: None,
            memory_bytes: None,
            grace_seconds: None,
            may_emulate: false,
            card: NicRequest::default(),
            is_on: true,
        }
    }
}

/// New settings of a virtual server; those that are not given stay.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct VpsChange {
    /// Its name.
    pub name: Option<String>,
    /// Its MAC address.
    pub mac: Option<Mac>,
    /// Whether that applies at once.
    pub is_live: bool,
    /// Its memory.
    pub memory_bytes: Option<u64>,
    /// How long it gets to stop by itself.
    pub grace_seconds: Option<u32>,
    /// When backup jobs leave it out.
    pub exclusion: Option<BackupExclusion>,
    /// Its own rules of protection.
    pub rules: Option<OwnRules>,
}

/// What a host says about its own work. One that comes late or twice changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Report {
    /// What its engine service can do, and its lease in seconds.
    Survey(Option<HostCapabilities>, u32),
    /// The condition of a virtual server.
    Condition {
        /// The server.
        vps: VpsId,
        /// The [`Vps::generation`](super::Vps::generation) that the host followed.
        turn: u64,
        /// Its condition.
        condition: Condition,
    },
    /// The result of a step.
    Step {
        /// The job.
        job: JobId,
        /// The step.
        step: Step,
        /// The failed attempts before this one.
        failures: u8,
        /// The result.
        result: Result<Output, Problem>,
    },
    /// A leftover is gone.
    Cleared {
        /// The leftover.
        leftover: Leftover,
        /// Whether a diverged volume was there, and has become a snapshot.
        is_kept: bool,
    },
    /// The leader asks for what is due: a slot, the next task of a run, or the end of a job whose
    /// host is inactive.
    Due,
    /// What it has of the bridges of these networks.
    Bridges(Vec<(VpsNetwork, BridgeState)>),
    /// One of its pools lacks snapshots that the log names.
    Lost {
        /// Their virtual server.
        vps: VpsId,
        /// The pool.
        pool: String,
        /// The snapshots.
        points: Vec<PointId>,
    },
    /// The bytes of a snapshot that it holds.
    Measured(VpsId, PointId, u64),
}

/// A command about virtual servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ComputeCommand {
    /// A host's report.
    Report(Report),
    /// Make a pool.
    MakePool {
        /// Its host.
        host: HostId,
        /// Its name.
        name: String,
        /// Its store.
        kind: StoreKind,
        /// Where.
        site: PoolSite,
    },
    /// Add a network.
    AddNetwork(VpsNetwork),
    /// Turn the decoys of a network on or off.
    SetDecoys(String, bool),
    /// Remove a network.
    RemoveNetwork(String),
    /// Make a virtual server.
    Create(NewVps),
    /// Make a virtual server from another one, on the same host.
    Clone {
        /// The other one.
        original: VpsId,
        /// The clone's name.
        name: String,
        /// Its network card.
        card: NicRequest,
        /// The replication job that includes it.
        replicate: Option<String>,
        /// When backup jobs leave it out.
        exclusion: BackupExclusion,
    },
    /// Make a virtual server from a backup or a recovery point, on the host that has it.
    Restore {
        /// The point.
        point: PointId,
        /// Its name; `None`: the one that it had.
        name: Option<String>,
        /// Its network card; `None`: it gets none.
        card: Option<NicRequest>,
    },
    /// Change a virtual server.
    Change(VpsId, VpsChange),
    /// Start a virtual server.
    Start(VpsId),
    /// Stop it, with this grace period or its own.
    Stop(VpsId, Option<u32>),
    /// Delete it with its recovery points. Its backups stay.
    Delete(VpsId),
    /// Move it to this host; `None`: to the one before.
    Move(VpsId, Option<HostId>),
    /// Continue it from a recovery point.
    Takeover {
        /// The virtual server.
        vps: VpsId,
        /// The host with the point.
        to: HostId,
        /// The point; `None`: the newest.
        point: Option<PointId>,
        /// Whether its host is known to be off.
        is_forced: bool,
        /// A note.
        reason: String,
    },
    /// Start its newest recovery point on this host in isolation.
    Drill(VpsId, HostId),
    /// Start a backup or a recovery point in isolation.
    Check(PointId),
    /// Remove a point from every pool that has it.
    RemovePoint(PointId),
    /// Undo a job that has not ended.
    Cancel(JobId),
    /// Add a schedule.
    AddSchedule(Schedule),
    /// Change a schedule.
    ChangeSchedule(Schedule),
    /// Remove a schedule; a replication job with its recovery points.
    RemoveSchedule(String),
    /// Run a schedule now.
    Run(String),
    /// Add a dataset.
    AddDataset(Dataset),
    /// Remove a dataset; whether with its backups.
    RemoveDataset(String, bool),
    /// Add or change a schedule, whose next run is the one at its start time.
    StartScheduleAt {
        /// The schedule.
        schedule: Schedule,
        /// Whether it is added.
        is_new: bool,
    },
    /// Make a virtual server with these options.
    CreateWith(NewVps, Vec<VpsOption>),
    /// Change a virtual server, and set these options.
    ChangeWith(VpsId, VpsChange, Vec<VpsOption>),
    /// Give it another address: on its card on that network's bridge, or on a new card.
    AddAddress(VpsId, NicRequest),
    /// Take an address from it. A card goes with its last address.
    RemoveAddress(VpsId, IpAddr),
    /// Replace one of its addresses.
    ChangeAddress(VpsId, IpAddr, NicRequest),
}

impl ComputeCommand {
    /// The oldest command that makes this server, so that an older leader can decide a plain one.
    pub fn create(new: NewVps, mut options: Vec<VpsOption>) -> Self {
        options.retain(|option| !option.is_default());
        if options.is_empty() { Self::Create(new) } else { Self::CreateWith(new, options) }
    }

    /// The oldest command that holds this change.
    pub fn change(vps: VpsId, change: VpsChange, options: Vec<VpsOption>) -> Self {
        if options.is_empty() { Self::Change(vps, change) } else { Self::ChangeWith(vps, change, options) }
    }

    /// Whether it asks for a further server, which can wait while the leader's disk is nearly full.
    pub(crate) const fn makes_a_server(&self) -> bool {
        matches!(self, Self::Create(_) | Self::CreateWith(..) | Self::Clone { .. })
    }

    /// The level that all hosts need before it takes effect.
    pub fn level(&self) -> Level {
        match self {
            Self::Report(
                Report::Survey(..)
                | Report::Condition { .. }
                | Report::Step { .. }
                | Report::Cleared { .. }
                | Report::Due,
            )
            | Self::MakePool { .. }
            | Self::AddNetwork(_)
            | Self::SetDecoys(..)
            | Self::RemoveNetwork(_)
            | Self::Create(_)
            | Self::Clone { .. }
            | Self::Restore { .. }
            | Self::Change(..)
            | Self::Start(_)
            | Self::Stop(..)
            | Self::Delete(_)
            | Self::Move(..)
            | Self::Takeover { .. }
            | Self::Drill(..)
            | Self::Cancel(_)
            | Self::AddSchedule(_)
            | Self::ChangeSchedule(_)
            | Self::RemoveSchedule(_)
            | Self::Run(_)
            | Self::AddDataset(_)
            | Self::RemoveDataset(..)
            | Self::Check(_)
            | Self::RemovePoint(_) => Level::new(4),
            Self::Report(Report::Bridges(_) | Report::Lost { .. } | Report::Measured(..))
            | Self::StartScheduleAt { .. } => Level::new(5),
            // An older host could read the event of a changed address, but would not apply it.
            Self::AddAddress(..) | Self::RemoveAddress(..) | Self::ChangeAddress(..) => Level::new(7),
            Self::CreateWith(_, options) | Self::ChangeWith(_, _, options) => {
                options.iter().map(VpsOption::level).fold(Level::new(7), Level::max)
            }
        }
    }
}
