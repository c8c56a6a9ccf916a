//! The state of virtual servers and their jobs: the same for decisions and for reading.

mod fold;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use log_format::codec;
use log_format::event::{
    BackupExclusion, Condition, Dataset, Destination, HostCapabilities, JobKind, Leftover, LeftoverKind, Mac,
    Point, Pool, PoolRef, Schedule, Selection, SnapshotPurpose, Stop, Subject, VpsNetwork, VpsSpec,
};
use log_format::ids::{Epoch, HostId, JobId, Level, PointId, RunId, SecretId, VpsId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::bridges::Bridges;
use super::job::{Job, Run};
use super::points::PointFacts;
use super::protection::{Deleted, History};
use crate::decide::Calendar;
use crate::digest::{Canonical, CanonicalHasher};

/// A host that has, or had, an engine service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EngineHost {
    /// What the service could do when it last answered.
    pub survey: HostCapabilities,
    /// Whether it answers.
    pub is_answering: bool,
    /// How long its replicated servers run on without a majority; 0: without an end.
    pub lease_seconds: u32,
}

/// A virtual server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vps {
    /// Its identity.
    pub id: VpsId,
    /// Its settings.
    pub profile: VpsSpec,
    /// Where it lives: its host is its only owner.
    pub place: PoolRef,
    /// Its epoch.
    pub epoch: Epoch,
    /// Where it lived before.
    pub former_place: Option<PoolRef>,
    /// When it was added.
    pub created_at: Timestamp,
    /// Whether it is to run.
    pub is_on: bool,
    /// The grace period of the stop that was asked for last.
    pub stop_grace: u32,
    /// The longest grace period that its host may still follow.
    pub longest_grace: u32,
    /// Whether its MAC address is changed while it runs.
    pub is_mac_live: bool,
    /// Whether it is a container that may still run with former addresses or options.
    pub is_outdated: bool,
    /// Rises with each change that its host must follow, so that a late report is recognised.
    pub generation: u64,
    /// Whether its host has reported on the current generation.
    pub is_reconciled: bool,
    /// What its host reported last, and since when that holds.
    pub condition: (Condition, Timestamp),
    /// How it was stopped last.
    pub last_stop: Option<Stop>,
    /// When a drill last passed.
    pub drilled_at: Option<Timestamp>,
    /// Where it comes from, and the protection that it has had.
    pub(super) history: History,
}

impl Vps {
    /// Whether a selection has it.
    pub fn is_in(&self, selection: &Selection) -> bool {
        match selection {
            Selection::All => true,
            Selection::Partition(partition) => *partition == self.profile.partition,
            Selection::Listed(servers) => servers.contains(&self.id),
        }
    }

    /// How events name it.
    pub fn subject(&self) -> Subject {
        Subject { id: self.id, name: self.profile.name.clone(), partition: self.profile.partition.clone() }
    }
}

/// Where a virtual server is in its life.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VpsState {
    /// A job makes it.
    Creating,
    /// It is to run, and does not yet.
    Starting,
    /// It runs.
    Running,
    /// It has its grace period.
    Stopping,
    /// It stands still.
    Stopped,
    /// Its engine refused the last request.
    Failed,
    /// It gets another host.
    Moving,
    /// A job removes it.
    Deleting,
}

impl VpsState {
    /// The name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Creating => "creating",
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Stopping => "stopping",
            Self::Stopped => "stopped",
            Self::Failed => "failed",
            Self::Moving => "moving",
            Self::Deleting => "deleting",
        }
    }
}

/// A schedule with its runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleState {
    /// Its settings.
    pub schedule: Schedule,
    /// No slot up to this time can be claimed any more.
    pub claimed_until: Timestamp,
    /// The slots before this time are left out: it is the start time that was asked for.
    pub first_slot: Option<Timestamp>,
    /// Its last runs, the oldest first.
    pub runs: VecDeque<Run>,
    /// The servers whose last copy failed.
    pub failing: BTreeSet<VpsId>,
    /// Whether its link is too slow.
    pub is_slow: bool,
    /// When that was last found.
    pub slow_at: Timestamp,
}

impl ScheduleState {
    /// The run that has not ended.
    pub fn open_run(&self) -> Option<&Run> {
        self.runs.iter().rfind(|run| run.ended_at.is_none())
    }

    /// Whether it makes recovery points, and no backups.
    pub const fn is_replication(&self) -> bool {
        matches!(self.schedule.destination, Destination::Host(..))
    }

    /// Whether a virtual server is among those that it selects.
    pub fn selects(&self, vps: &Vps) -> bool {
        vps.is_in(&self.schedule.selection)
    }

    /// Whether its next run copies a virtual server.
    pub fn copies(&self, vps: &Vps) -> bool {
        self.selects(vps)
            && match self.schedule.destination {
                Destination::Host(host, _) => host != vps.place.host,
                Destination::Dataset(_) => vps.profile.exclusion == BackupExclusion::Never,
            }
    }

    /// The age up to which a recovery point is good: two cycles, and the hour that autumn adds.
    /// A cycle of minutes gets that hour only just after the clocks have changed, and otherwise
    /// five minutes for the copy itself.
    pub fn goal(&self, now: Timestamp) -> Duration {
        let (minutes, hour) = (self.schedule.cycle_minutes, Duration::from_secs(3_600));
        let calendar = Calendar::named(&self.schedule.time_zone).unwrap_or(Calendar::UTC);
        let is_steady = (calendar.minute_at(now.before(2 * hour)) + 120) % 1_440 == calendar.minute_at(now);
        Duration::from_secs(u64::from(minutes) * 120)
            + if minutes < 60 && is_steady { hour / 12 } else { hour }
    }
}

/// Virtual servers and all that belongs to them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Compute {
    pub(super) hosts: BTreeMap<HostId, EngineHost>,
    pub(super) networks: BTreeMap<String, VpsNetwork>,
    /// Under the same keys as the networks.
    pub(super) bridges: BTreeMap<String, Bridges>,
    pub(super) servers: BTreeMap<VpsId, Vps>,
    /// The deleted servers that still have points.
    pub(super) deleted: BTreeMap<VpsId, Deleted>,
    pub(super) jobs: BTreeMap<JobId, Job>,
    /// The jobs that have not ended, in the order of their start.
    pub(super) open: Vec<JobId>,
    /// The others, in the order of their end.
    pub(super) ended: VecDeque<JobId>,
    /// Each with the job that left it.
    pub(super) leftovers: BTreeMap<Leftover, Option<JobId>>,
    /// For each server, also a deleted one, the oldest first.
    pub(super) points: BTreeMap<VpsId, Vec<Point>>,
    /// For each of these points; its copies in several pools share one entry.
    pub(super) facts: BTreeMap<PointId, PointFacts>,
    pub(super) datasets: BTreeMap<String, Dataset>,
    pub(super) plans: BTreeMap<String, ScheduleState>,
    /// Addresses that servers have given up. Their phones still call, so they are no decoys.
    pub(super) retired: VecDeque<IpAddr>,
    /// The cluster's level.
    level: Level,
    /// Counts the events folded.
    revision: u64,
}

impl Compute {
    /// Changes with every change of this state.
    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// Whether all hosts read the events of level 5: plans of jobs, bridges, and findings about
    /// points. Until then the rules write none of them.
    pub fn has_level_5(&self) -> bool {
        Level::new(5) <= self.level
    }

    /// The engine service of a host.
    pub fn host(&self, host: HostId) -> Option<&EngineHost> {
        self.hosts.get(&host)
    }

    /// Whether a host stops its replicated servers when it hears no majority. Otherwise nothing can
    /// be concluded from its silence.
    pub fn has_leases(&self, host: HostId) -> bool {
        self.host(host).is_some_and(|known| 0 < known.lease_seconds)
    }

    /// A pool.
    pub fn pool(&self, place: &PoolRef) -> Option<&Pool> {
        self.host(place.host)?.survey.pools.iter().find(|pool| pool.name == place.pool)
    }

    /// Every network, in order of name.
    pub fn networks(&self) -> impl Iterator<Item = &VpsNetwork> {
        self.networks.values()
    }

    /// A network, by its name in any case.
    pub fn network(&self, name: &str) -> Option<&VpsNetwork> {
        self.networks.get(&name.to_ascii_lowercase())
    }

    /// Every virtual server, in order of id.
    pub fn servers(&self) -> impl Iterator<Item = &Vps> {
        self.servers.values()
    }

    /// Each address of a server, with that server.
    pub fn servers_with_address(&self) -> impl Iterator<Item = (IpAddr, &Vps)> {
        self.servers().flat_map(|vps| vps.profile.addresses().map(move |own| (own.address, vps)))
    }

    /// A virtual server.
    pub fn vps(&self, id: VpsId) -> Option<&Vps> {
        self.servers.get(&id)
    }

    /// A virtual server, by its name.
    pub fn named(&self, name: &str) -> Option<&Vps> {
        self.servers().find(|vps| vps.profile.name == name)
    }

    /// The virtual server that has a MAC address.
    pub fn holder_of(&self, mac: Mac) -> Option<&Vps> {
        self.other_holder(mac, None)
    }

    /// The same among all but one. A server that still runs with its former address can share that
    /// with its new owner.
    pub(super) fn other_holder(&self, mac: Mac, own: Option<VpsId>) -> Option<&Vps> {
        self.servers().filter(|vps| Some(vps.id) != own).find(|vps| {
            vps.profile.nics.iter().any(|card| card.mac == mac)
                || vps.condition.0 == Condition::Running(Some(mac))
        })
    }

    /// The state of a virtual server, as its host last reported it.
    pub fn state_of(&self, vps: &Vps) -> VpsState {
        let mut own = self.open_jobs().filter(|job| job.vps() == Some(vps.id));
        let job = own.rfind(|job| job.holds_power() || job.is_switching());
        match (job, &vps.condition.0) {
            (Some(job), _) if job.is_making() => VpsState::Creating,
            (Some(job), _) if job.is_switching() => VpsState::Moving,
            (Some(_), _) => VpsState::Deleting,
            (None, Condition::Failed(_)) if vps.is_reconciled => VpsState::Failed,
            (None, Condition::Running(_)) if vps.is_on => VpsState::Running,
            (None, Condition::Stopped(_)) if !vps.is_on && vps.is_reconciled => VpsState::Stopped,
            (None, _) if vps.is_on => VpsState::Starting,
            (None, _) => VpsState::Stopping,
        }
    }

    /// A job.
    pub fn job(&self, id: JobId) -> Option<&Job> {
        self.jobs.get(&id)
    }

    /// The jobs that have not ended, in the order of their start.
    pub fn open_jobs(&self) -> impl DoubleEndedIterator<Item = &Job> {
        self.open.iter().filter_map(|id| self.job(*id))
    }

    /// The open jobs and then the others, each the newest first.
    pub fn jobs(&self) -> impl Iterator<Item = &Job> {
        self.open_jobs().rev().chain(self.ended.iter().rev().filter_map(|id| self.job(*id)))
    }

    /// What hosts have to remove, each with the job that left it.
    pub fn leftovers(&self) -> impl Iterator<Item = (&Leftover, Option<JobId>)> {
        self.leftovers.iter().map(|(leftover, job)| (leftover, *job))
    }

    /// The host that has to remove an old volume of a job's server before the job can go on.
    pub fn awaited_by(&self, job: &Job) -> Option<HostId> {
        let (vps, to) = (job.vps()?, job.work.target()?.host);
        let is_in_the_way = |leftover: &Leftover| {
            (leftover.vps, leftover.place.host) == (vps, to)
                && !matches!(leftover.remains, LeftoverKind::Snapshot(_))
        };
        self.leftovers.keys().any(is_in_the_way).then_some(to)
    }

    /// The snapshots of a virtual server in all pools, the oldest first.
    pub fn points_of(&self, vps: VpsId) -> &[Point] {
        self.points.get(&vps).map_or(&[], Vec::as_slice)
    }

    /// All snapshots.
    pub fn points(&self) -> impl Iterator<Item = &Point> {
        self.points.values().flatten()
    }

    /// A snapshot in one pool.
    pub fn point(&self, vps: VpsId, id: PointId, place: &PoolRef) -> Option<&Point> {
        self.points_of(vps).iter().find(|point| point.id == id && point.place == *place)
    }

    /// The recovery points from which another host can take a server over, the oldest first.
    pub fn replicas<'a>(&'a self, vps: &'a Vps) -> impl DoubleEndedIterator<Item = &'a Point> {
        let is_elsewhere = |point: &&Point| point.place.host != vps.place.host;
        self.points_of(vps.id)
            .iter()
            .filter(|point| matches!(point.keeper, SnapshotPurpose::Replica(_)))
            .filter(is_elsewhere)
    }

    /// Whether another host could take a server over, now or after the job that is at work. Such a
    /// server runs only under a lease.
    pub fn is_leased(&self, vps: &Vps) -> bool {
        let is_replicating = |job: &Job| {
            job.vps() == Some(vps.id)
                && matches!(
                    job.work,
                    JobKind::Copy { keeper: SnapshotPurpose::Replica(_), .. } | JobKind::Takeover { .. }
                )
        };
        self.replicas(vps).next().is_some() || self.open_jobs().any(is_replicating)
    }

    /// Every dataset, in order of name.
    pub fn datasets(&self) -> impl Iterator<Item = &Dataset> {
        self.datasets.values()
    }

    /// A dataset.
    pub fn dataset(&self, name: &str) -> Option<&Dataset> {
        self.datasets.get(name)
    }

    /// Every schedule, in order of name.
    pub fn plans(&self) -> impl Iterator<Item = &ScheduleState> {
        self.plans.values()
    }

    /// A schedule.
    pub fn plan(&self, name: &str) -> Option<&ScheduleState> {
        self.plans.get(name)
    }

    /// A run, with its schedule.
    pub fn run(&self, id: RunId) -> Option<(&ScheduleState, &Run)> {
        self.plans().find_map(|plan| Some((plan, plan.runs.iter().rfind(|run| run.id == id)?)))
    }

    /// The keys of the passwords that open jobs need.
    pub fn secret_keys(&self) -> BTreeSet<SecretId> {
        let key = |job: &Job| {
            if let JobKind::Create { password: Some(sealed), .. } = &job.work {
                Some(sealed.key)
            } else {
                None
            }
        };
        self.open_jobs().filter_map(key).collect()
    }

    /// What a partition still has of all this.
    pub(in crate::decide) fn use_of(&self, partition: &str) -> Option<&'static str> {
        let uses = [
            ("virtual servers", self.servers().any(|vps| vps.profile.partition == partition)),
            ("networks", self.networks().any(|network| network.partition == partition)),
            ("backups", self.points().any(|point| point.profile.partition == partition)),
        ];
        uses.into_iter().find_map(|(what, is_used)| is_used.then_some(what))
    }
}

impl Canonical for Compute {
    fn put(&self, out: &mut CanonicalHasher) {
        codec::encode_state(self).ok().put(out);
    }
}
