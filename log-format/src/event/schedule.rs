//! Replication and backups: schedules, their runs, and the recovery points that they make.

use serde::{Deserialize, Serialize};

use super::{Fields, ListFields, PoolRef, Rate, ServerSpec};
use crate::ids::{HostId, RecoveryPointId, RunId, ServerId};
use crate::time::Timestamp;

/// Why a snapshot is kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SnapshotPurpose {
    /// The snapshot is a recovery point of the replication job with this name.
    Replica(String),
    /// The snapshot is a backup in the dataset with this name.
    Backup(String),
    /// The snapshot is the base of the next incremental copy to this pool.
    Base(PoolRef),
    /// The snapshot saves what the former host wrote after the recovery point that a takeover used.
    Diverged,
    /// A user or a rollback has taken the snapshot, under this label.
    Labelled(String),
    /// The site with this name has got the snapshot, which is the base of the next copy there.
    SentToSite(String),
    /// The snapshot is a recovery point of the source with this name, which is another cluster.
    FromSite(String),
    /// The snapshot has the newest data of a deleted server, until that is undeleted or purged.
    Deleted,
}

impl SnapshotPurpose {
    /// The name in API, console and command line.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Replica(_) => "replica",
            Self::Backup(_) => "backup",
            Self::Base(_) => "base",
            Self::Diverged => "diverged",
            Self::Labelled(_) => "snapshot",
            Self::SentToSite(_) => "sent_to_site",
            Self::FromSite(_) => "from_site",
            Self::Deleted => "deleted",
        }
    }
}

/// A snapshot of a server in one pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Point")]
pub struct RecoveryPoint {
    #[serde(rename = "vps")]
    pub server: ServerId,
    pub id: RecoveryPointId,
    /// The host and pool that hold the snapshot.
    pub place: PoolRef,
    /// Why the snapshot is kept.
    #[serde(rename = "keeper")]
    pub purpose: SnapshotPurpose,
    /// When the snapshot was taken.
    pub taken_at: Timestamp,
    /// The server's settings when the snapshot was taken.
    pub profile: ServerSpec,
}

/// A snapshot is complete in a pool, and is kept there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RecoveryPointKept {
    #[field(with = list_point)]
    pub point: RecoveryPoint,
}

fn list_point(point: &RecoveryPoint, out: &mut Fields) {
    let RecoveryPoint {
        server,
        id,
        place,
        purpose,
        taken_at,
        profile,
    } = point;
    out.string("vps", &profile.name);
    out.word("id", server);
    out.word("point", id);
    place.list_fields(out);
    out.word("kept_as", purpose.name());
    out.word("taken_at", taken_at);
}

/// Which backups of a server are kept. The counts apply in order, each to backups that the earlier
/// counts did not keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// How many of the newest backups stay. The highest values also mean "and all backups of two
    /// days"; read it through the methods.
    pub last: u16,
    /// The number of days for which one backup, the day's newest, is kept.
    pub daily: u16,
    /// The number of weeks for which one backup, the week's newest, is kept.
    pub weekly: u16,
    /// The number of months for which one backup, the month's newest, is kept.
    pub monthly: u16,
}

impl Retention {
    /// The special value of `last` that keeps all backups of two days.
    pub const RECENT: u16 = u16::MAX;

    /// The default retention of a dataset.
    pub const BY_TIME: Self = Self {
        last: Self::RECENT,
        daily: 14,
        weekly: 8,
        monthly: 6,
    };

    /// The value of `last` that keeps all backups of two days, and at least the `newest` ones. An
    /// older host reads it as a large count, and so removes nothing.
    pub fn encode_recent_and_newest(newest: u8) -> u16 {
        Self::RECENT - u16::from(newest)
    }

    /// Whether all backups of two days stay.
    pub fn keeps_recent(self) -> bool {
        self.last >= Self::encode_recent_and_newest(u8::MAX)
    }

    /// How many of the newest backups stay, whatever their age.
    pub fn newest_kept(self) -> u16 {
        if self.keeps_recent() {
            Self::RECENT - self.last
        } else {
            self.last
        }
    }
}

/// A backup destination: a pool with a retention rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dataset {
    /// The dataset's name, unique in the cluster.
    pub name: String,
    /// The host and pool that hold the backups.
    pub place: PoolRef,
    /// Which backups stay.
    pub retention: Retention,
    /// Whether each new backup is checked by a restore test without a network.
    #[serde(rename = "is_checked")]
    pub tests_each_backup: bool,
}

/// A dataset was added or changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct DatasetDefined {
    #[field(with = list_dataset)]
    pub dataset: Dataset,
}

fn list_dataset(dataset: &Dataset, out: &mut Fields) {
    let Dataset {
        name,
        place,
        retention,
        tests_each_backup,
    } = dataset;
    out.string("name", name);
    place.list_fields(out);
    if retention.keeps_recent() {
        out.word("keep_recent", true);
    }
    out.word("keep_last", retention.newest_kept());
    out.word("keep_daily", retention.daily);
    out.word("keep_weekly", retention.weekly);
    out.word("keep_monthly", retention.monthly);
    out.word("checked", tests_each_backup);
}

/// A dataset was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct DatasetRemoved {
    pub name: String,
}

/// Where a schedule copies to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Destination {
    /// Replicate to this host, and keep this many recovery points of each server there.
    Host(HostId, u16),
    /// Make backups in the dataset with this name.
    Dataset(String),
    /// Replicate to the site with this name, and ask it to keep this many recovery points of each
    /// server.
    Site(String, u16),
    /// Replicate each server to a host that the cluster chooses, and keep this many recovery
    /// points there.
    AnyHost(u16),
}

impl Destination {
    /// Whether copies go to hosts of the cluster, which can then take their servers over.
    pub const fn is_host(&self) -> bool {
        matches!(self, Self::Host(..) | Self::AnyHost(_))
    }
}

/// Which servers a schedule copies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Selection {
    /// All servers, including those created later.
    All,
    /// The servers of the customer with this name.
    #[serde(rename = "Partition")]
    Customer(String),
    /// The servers with these ids.
    Listed(Vec<ServerId>),
}

/// A replication job or a backup job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// The schedule's name, unique among replication and backup jobs together.
    pub name: String,
    /// The host or dataset that receives the copies.
    pub destination: Destination,
    /// The servers that are copied.
    pub selection: Selection,
    /// Whether the schedule runs automatically; `false`: it is paused.
    pub is_enabled: bool,
    /// The minutes between two runs. A day is a whole multiple of this interval.
    pub cycle_minutes: u16,
    /// The time of one of the day's runs, in minutes after local midnight.
    pub start_minute: u16,
    /// The IANA name of the time zone of `start_minute`.
    pub time_zone: String,
    /// The bandwidth limit in Mbit/s; `None`: no limit.
    pub limit_mbps: Option<u32>,
}

/// A schedule was added or changed. The settings apply from its next run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ScheduleDefined {
    #[field(with = list_schedule)]
    pub schedule: Schedule,
}

fn list_schedule(schedule: &Schedule, out: &mut Fields) {
    out.string("schedule", &schedule.name);
    match &schedule.destination {
        Destination::Host(host, keep) => {
            out.word("to", host);
            out.word("keep", keep);
        }
        Destination::AnyHost(keep) => {
            out.word("to", "auto");
            out.word("keep", keep);
        }
        Destination::Dataset(dataset) => out.string("dataset", dataset),
        Destination::Site(site, keep) => {
            out.string("site", site);
            out.word("keep", keep);
        }
    }
    match &schedule.selection {
        Selection::All => out.word("servers", "all"),
        Selection::Customer(customer) => out.string("partition", customer),
        Selection::Listed(servers) => out.list("servers", servers.iter()),
    }
    out.word("enabled", schedule.is_enabled);
    out.word("cycle_minutes", schedule.cycle_minutes);
    out.word(
        "at",
        format_args!(
            "{:02}:{:02}",
            schedule.start_minute / 60,
            schedule.start_minute % 60
        ),
    );
    out.string("time_zone", &schedule.time_zone);
    out.list("limit_mbps", schedule.limit_mbps.iter());
}

/// A schedule's run times (slots) restart from a time on the leader's clock. That clock is used
/// because the log's timestamps may be ahead of real time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SlotsReset {
    /// The schedule's name.
    pub schedule: String,
    /// Only run times after this time can start a run.
    pub after: Timestamp,
    /// The time of the first run, if earlier run times are to be skipped.
    #[field(list)]
    pub first: Option<Timestamp>,
}

/// A schedule was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ScheduleRemoved {
    pub schedule: String,
}

/// Why a scheduled run was skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Skip")]
pub enum SkipReason {
    /// The run before has not ended.
    StillRunning,
    /// The run's time was missed, and the next run is due soon.
    TooLate,
}

impl SkipReason {
    /// The name in API, console and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::StillRunning => "previous_still_running",
            Self::TooLate => "too_late",
        }
    }
}

/// A run of a schedule was started or skipped, at its scheduled time or on an administrator's
/// request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RunClaimed {
    pub run: RunId,
    /// The schedule's name.
    pub schedule: String,
    /// The scheduled time of the run; `None`: an administrator requested the run.
    #[field(list)]
    pub slot: Option<Timestamp>,
    /// How many earlier run times were missed because the cluster had no leader.
    pub missed: u32,
    /// Why the run is skipped; `None`: it runs.
    #[field(with = list_skip)]
    pub skip: Option<SkipReason>,
    /// The servers that the run copies, in order.
    #[field(count)]
    pub servers: Vec<ServerId>,
}

fn list_skip(skip: &Option<SkipReason>, out: &mut Fields) {
    out.list("skipped", skip.map(SkipReason::name).iter());
}

/// The network link to a schedule's target has become too slow, or is fast enough again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LinkJudged {
    /// The schedule's name.
    pub schedule: String,
    /// The name of the target host or dataset.
    pub target: String,
    /// Whether the link is too slow.
    #[field(name = "slow")]
    pub is_slow: bool,
    /// The measurements of the transfer by which the link was judged.
    pub rate: Rate,
}
