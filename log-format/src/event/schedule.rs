//! Replication and backups: schedules, their runs, and the recovery points that they make.

use serde::{Deserialize, Serialize};

use super::{Fields, PoolRef, Rate, VpsSpec};
use crate::ids::{HostId, PointId, RunId, VpsId};
use crate::time::Timestamp;

/// Why a snapshot is kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SnapshotPurpose {
    /// It is a recovery point of this replication job.
    Replica(String),
    /// It is a backup in this dataset.
    Backup(String),
    /// The next copy to this place needs it as its base.
    Base(PoolRef),
    /// It has what the former host wrote after the recovery point of a takeover.
    Diverged,
}

impl SnapshotPurpose {
    /// The name in API, console and command line.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Replica(_) => "replica",
            Self::Backup(_) => "backup",
            Self::Base(_) => "base",
            Self::Diverged => "diverged",
        }
    }
}

/// A snapshot of a virtual server in one pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point {
    /// The virtual server.
    pub vps: VpsId,
    /// The snapshot.
    pub id: PointId,
    /// Where it is.
    pub place: PoolRef,
    /// Why it is kept.
    pub keeper: SnapshotPurpose,
    /// When it was taken.
    pub taken_at: Timestamp,
    /// The server's settings at that time.
    pub profile: VpsSpec,
}

/// A pool holds a whole snapshot, and keeps it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PointKept {
    /// The snapshot.
    pub point: Point,
}

impl PointKept {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Point { vps, id, place, keeper, taken_at, profile } = &self.point;
        out.string("vps", &profile.name);
        out.word("id", vps);
        out.word("point", id);
        place.list_fields(out);
        out.word("kept_as", keeper.name());
        out.word("taken_at", taken_at);
    }
}

/// Which backups of a virtual server stay. Each count takes those that the ones before it left.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// How many of the newest backups stay.
    pub last: u16,
    /// For how many days the newest backup of each stays.
    pub daily: u16,
    /// For how many weeks the newest backup of each stays.
    pub weekly: u16,
    /// For how many months the newest backup of each stays.
    pub monthly: u16,
}

/// A place for backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dataset {
    /// Unique in the cluster.
    pub name: String,
    /// Its pool.
    pub place: PoolRef,
    /// Which backups stay.
    pub retention: Retention,
    /// Whether each new backup is started in isolation.
    pub is_checked: bool,
}

/// A dataset was added or changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatasetDefined {
    /// The dataset from now on.
    pub dataset: Dataset,
}

impl DatasetDefined {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Dataset { name, place, retention, is_checked } = &self.dataset;
        out.string("name", name);
        place.list_fields(out);
        out.word("keep_last", retention.last);
        out.word("keep_daily", retention.daily);
        out.word("keep_weekly", retention.weekly);
        out.word("keep_monthly", retention.monthly);
        out.word("checked", is_checked);
    }
}

/// A dataset was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatasetRemoved {
    /// Its name.
    pub name: String,
}

impl DatasetRemoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("name", &self.name);
    }
}

/// Where a schedule copies to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Destination {
    /// It replicates to this host, and keeps so many recovery points there.
    Host(HostId, u16),
    /// It makes backups in this dataset.
    Dataset(String),
}

/// The virtual servers of a schedule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Selection {
    /// All, also future ones.
    All,
    /// Those of a partition.
    Partition(String),
    /// These.
    Listed(Vec<VpsId>),
}

/// A replication job or a backup job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// Unique among both kinds.
    pub name: String,
    /// Where it copies to.
    pub destination: Destination,
    /// What it copies.
    pub selection: Selection,
    /// Whether it runs by itself.
    pub is_enabled: bool,
    /// Its cycle, which divides a day.
    pub cycle_minutes: u16,
    /// The minute of the day of one of its runs.
    pub start_minute: u16,
    /// The IANA name of the zone of that minute.
    pub time_zone: String,
    /// The highest rate.
    pub limit_mbps: Option<u32>,
}

/// A schedule was added or changed. That applies from its next slot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleDefined {
    /// The schedule from now on.
    pub schedule: Schedule,
}

impl ScheduleDefined {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let schedule = &self.schedule;
        out.string("schedule", &schedule.name);
        match &schedule.destination {
            Destination::Host(host, keep) => {
                out.word("to", host);
                out.word("keep", keep);
            }
            Destination::Dataset(dataset) => out.string("dataset", dataset),
        }
        match &schedule.selection {
            Selection::All => out.word("servers", "all"),
            Selection::Partition(partition) => out.string("partition", partition),
            Selection::Listed(servers) => out.list("servers", servers.iter()),
        }
        out.word("enabled", schedule.is_enabled);
        out.word("cycle_minutes", schedule.cycle_minutes);
        out.word("at", format_args!("{:02}:{:02}", schedule.start_minute / 60, schedule.start_minute % 60));
        out.string("time_zone", &schedule.time_zone);
        out.list("limit_mbps", schedule.limit_mbps.iter());
    }
}

/// A schedule goes on from a time on the leader's clock, which the log's time may be ahead of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotsReset {
    /// The schedule.
    pub schedule: String,
    /// The slots after this time are free.
    pub after: Timestamp,
    /// Its first run, if the slots before that one are left out.
    pub first: Option<Timestamp>,
}

impl SlotsReset {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { schedule, after, first } = self;
        out.string("schedule", schedule);
        out.word("after", after);
        out.list("first", first.iter());
    }
}

/// A schedule was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleRemoved {
    /// Its name.
    pub schedule: String,
}

impl ScheduleRemoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("schedule", &self.schedule);
    }
}

/// Why a slot has no run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Skip {
    /// The run before has not ended.
    StillRunning,
    /// The slot was missed, and the next one is near.
    TooLate,
}

impl Skip {
    /// The name in API, console and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::StillRunning => "previous_still_running",
            Self::TooLate => "too_late",
        }
    }
}

/// A slot of a schedule is claimed, or an administrator asked for a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunClaimed {
    /// The run.
    pub run: RunId,
    /// Its schedule.
    pub schedule: String,
    /// The time of its slot; `None`: it was asked for.
    pub slot: Option<Timestamp>,
    /// Slots before it that had no leader.
    pub missed: u32,
    /// Why it does not run.
    pub skip: Option<Skip>,
    /// The virtual servers that it copies, one after the other.
    pub servers: Vec<VpsId>,
}

impl RunClaimed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { run, schedule, slot, missed, skip, servers } = self;
        out.word("run", run);
        out.string("schedule", schedule);
        out.list("slot", slot.iter());
        out.word("missed", missed);
        out.list("skipped", skip.map(Skip::name).iter());
        out.word("servers", servers.len());
    }
}

/// The link of a schedule has become too slow, or is fast enough again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkJudged {
    /// The schedule.
    pub schedule: String,
    /// The name of its target.
    pub target: String,
    /// Whether the link is too slow.
    pub is_slow: bool,
    /// The transfer that showed it.
    pub rate: Rate,
}

impl LinkJudged {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { schedule, target, is_slow, rate } = self;
        out.string("schedule", schedule);
        out.string("target", target);
        out.word("slow", is_slow);
        rate.list_fields(out);
    }
}
