//! The state of servers and their tasks, used both to decide commands and to answer queries.
//!
//! [`Compute`] changes only by applying the log's events, in `fold`. Every host must reach the same
//! state from the same log, so applying an event reads no clock and makes no decision.

pub(super) mod batches;
pub(super) mod capacity;
pub(super) mod certificates;
pub(super) mod choices;
pub(super) mod copies;
pub(super) mod customer_limits;
pub(super) mod customer_lists;
pub(super) mod defaults;
mod derived;
pub(super) mod failover;
pub(super) mod fencing;
mod fold;
mod fold_tasks;
pub(super) mod kept;
pub(super) mod networks;
pub(super) mod outages;
pub(super) mod owners;
mod reachability;
pub(super) mod routine;
pub(super) mod servers;
pub(super) mod sites;
pub(super) mod task;
pub(super) mod usage;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{
    AllowedAddress, BackupExclusion, CallRecordsSet, Condition, CustomerDescribed,
    CustomerTollFraudSet, Dataset, Defaults, Destination, FailoverPolicy, Feature, Filtered,
    HostCapabilities, HostFault, Leftover, LeftoverKind, Mac, NetworkPolicy, NetworkServices, Pool,
    PoolRef, PoolSite, ReachRule, RecoveryPoint, Resource, Schedule, Selection, ServerNetwork,
    ServerSpec, SkipReason, SnapshotPurpose, Step, Stop, Subject, TaskKind,
};
use log_format::ids::{Epoch, HostId, Level, RecoveryPointId, RunId, SecretId, ServerId, TaskId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use self::batches::Batch;
use self::capacity::Capacities;
use self::copies::{Deleted, History, RecoveryPointFacts, RepositoryState};
use self::customer_limits::CustomerLimits;
use self::customer_lists::AllLists;
use self::defaults::EffectiveDefaults;
use self::failover::{Drain, HostLeases};
use self::networks::{Bridges, Routes};
use self::routine::Routines;
use self::servers::{AddedImage, ServiceFacts};
use self::sites::Sites;
use self::task::{Run, Task};
use self::usage::UsageBook;
use crate::decide::Calendar;

/// A host that has, or had, an engine service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EngineHost {
    /// The engine service's capabilities when it last answered.
    #[serde(rename = "survey")]
    pub capabilities: HostCapabilities,
    /// Whether the engine service answers.
    pub is_answering: bool,
    /// When the log last recorded that the engine service does not answer.
    pub failed_at: Timestamp,
    /// The seconds for which the host keeps replicated servers running after it loses contact with
    /// the cluster's majority; 0: no limit.
    pub lease_seconds: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Vps")]
pub struct Server {
    pub id: ServerId,
    pub profile: ServerSpec,
    /// The host and pool that hold the server. Only that host may run it.
    pub place: PoolRef,
    /// Rises when the server changes host, so that outdated requests can be refused.
    pub epoch: Epoch,
    /// The server's previous host and pool, if it has moved.
    pub former_place: Option<PoolRef>,
    pub created_at: Timestamp,
    /// Whether the server should be running.
    pub is_on: bool,
    /// The grace period of the last requested stop, in seconds.
    pub stop_grace: u32,
    /// The longest grace period, in seconds, that the host may still apply when it stops the
    /// server.
    pub longest_grace: u32,
    /// Whether a change of the MAC address has yet to be applied to the running server.
    pub is_mac_live: bool,
    /// Whether the server may still run with former settings that can change while it runs.
    pub is_outdated: bool,
    /// Rises with each change that the server's host must apply, so that late reports are
    /// recognised.
    pub generation: u64,
    /// Whether the server's host has reported on the current generation.
    pub is_reconciled: bool,
    /// The state that the host last reported, and since when the server has been in it.
    pub condition: (Condition, Timestamp),
    /// How the server's last stop went.
    pub last_stop: Option<Stop>,
    /// When a restore test of one of the server's copies last passed.
    #[serde(rename = "drilled_at")]
    pub replica_tested_at: Option<Timestamp>,
    /// The times of the restore tests of the server's backups, by dataset.
    #[serde(rename = "proofs")]
    pub backup_tests: BTreeMap<String, copies::TestTimes>,
    /// The server from which this one was restored, and whether it ever had schedules and copies.
    pub(super) history: History,
    /// Since when the server may run without a lease although it is replicated.
    pub waived_at: Option<Timestamp>,
    /// Whether a user has switched the server off at a site, and it has not been started since.
    pub(super) was_stopped_at_site: bool,
    /// The time and target host of each failover since a user last moved the server.
    pub(super) failovers: Vec<(Timestamp, HostId)>,
    /// Addresses that were removed from the server, but that it may still be using.
    pub(super) former_addresses: Vec<AllowedAddress>,
    /// The copies, backups and failover that follow from the defaults and the server's own
    /// settings.
    pub safety: EffectiveDefaults,
    /// The names of the schedules that select the server, in order.
    pub(super) schedules: Vec<String>,
    /// The forwards and certificate names that the server lost in a restore, import, takeover or
    /// transfer. They stay listed until it gets them back or a user gives them up.
    #[serde(default)]
    pub lost: log_format::event::Reachability,
}

impl Server {
    /// Whether a schedule's selection includes this server.
    pub fn is_selected_by(&self, selection: &Selection) -> bool {
        match selection {
            Selection::All => true,
            Selection::Customer(customer) => *customer == self.profile.customer,
            Selection::Listed(servers) => servers.contains(&self.id),
        }
    }

    /// Whether the server was made from a backup or an export of another one.
    pub fn is_restored(&self) -> bool {
        self.history.ancestor != self.id
    }

    /// The id, name and customer by which events refer to this server.
    pub fn subject(&self) -> Subject {
        Subject {
            id: self.id,
            name: self.profile.name.clone(),
            customer: self.profile.customer.clone(),
        }
    }
}

/// The lifecycle state of a server. It is not stored: [`Compute::state_of`] computes it from the
/// server's tasks, its desired state and its host's last report. The usual transitions are:
///
/// ```text
/// Creating ──> Starting ──> Running ──> Stopping ──> Stopped
///                 ^                                     │
///                 └─────────────────────────────────────┘
/// ```
///
/// `Moving` and `Deleting` last as long as their task, and `Failed` until the next request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServerPhase {
    Creating,
    /// The server should run, but is not running yet.
    Starting,
    Running,
    /// The server was asked to stop, and has not stopped yet.
    Stopping,
    Stopped,
    /// The engine refused the last request for the server.
    Failed,
    /// The server is being moved to, or taken over by, another host.
    Moving,
    Deleting,
}

impl ServerPhase {
    /// The name of this variant in the API.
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
    pub schedule: Schedule,
    /// Run times up to this time are used up, and can start no further run.
    pub claimed_until: Timestamp,
    /// The requested time of the first run; earlier run times are skipped.
    pub first_slot: Option<Timestamp>,
    /// The schedule's most recent runs, the oldest first.
    pub runs: VecDeque<Run>,
    /// The servers whose last copy failed.
    pub failing: BTreeSet<ServerId>,
    /// Whether the network link to the schedule's target is too slow.
    pub is_slow: bool,
    /// When the link was last found to be too slow.
    pub slow_at: Timestamp,
    /// How the schedule's servers are taken over.
    pub failover: FailoverPolicy,
    /// Whether the schedule follows the cluster's defaults, and copies the servers that use them.
    pub follows_defaults: bool,
    /// The host to which the schedule last tried to copy each server since that server last moved.
    pub(super) copied_to: BTreeMap<ServerId, HostId>,
    /// The servers that have got another volume since the schedule last tried to copy them.
    pub(super) replaced: BTreeSet<ServerId>,
}

impl ScheduleState {
    /// The runs that have not ended, the oldest first. A slow server keeps its run open, while
    /// later runs copy the others.
    pub fn open_runs(&self) -> impl DoubleEndedIterator<Item = &Run> {
        self.runs.iter().filter(|run| run.ended_at.is_none())
    }

    /// The newest run that has not ended.
    pub fn open_run(&self) -> Option<&Run> {
        self.open_runs().next_back()
    }

    /// Whether the last two scheduled times both found an earlier run unfinished: it either covered
    /// all servers or had servers still waiting.
    pub fn is_cycle_too_short(&self) -> bool {
        let since_waiting = self
            .runs
            .iter()
            .skip_while(|run| run.waiting.is_empty())
            .skip(1);
        self.runs
            .iter()
            .rev()
            .take_while(|run| run.skip == Some(SkipReason::StillRunning))
            .count()
            >= 2
            || since_waiting.filter(|run| run.slot.is_some()).count() >= 2
    }

    /// Whether the schedule replicates to a host or a site, rather than making backups.
    pub const fn is_replication(&self) -> bool {
        !matches!(self.schedule.destination, Destination::Dataset(_))
    }

    /// Whether the schedule's selection includes this server.
    pub fn selects(&self, server: &Server) -> bool {
        if self.follows_defaults {
            server.safety.has_schedule(&self.schedule.name)
        } else {
            server.is_selected_by(&self.schedule.selection)
        }
    }

    /// Whether the schedule copies this server to its own destination.
    pub(super) fn copies_to_destination(&self, server: &Server) -> bool {
        self.selects(server)
            && match self.schedule.destination {
                Destination::Host(host, _) => host != server.place.host,
                Destination::Dataset(_) => server.profile.exclusion == BackupExclusion::Never,
                Destination::Site(..) => true,
                Destination::AnyHost(_) => false,
            }
    }

    /// The age up to which a recovery point counts as fresh: two intervals, plus an hour for the
    /// end of daylight saving time. Intervals below an hour get that hour only just after a clock
    /// change, and otherwise five minutes for the copy itself.
    pub fn max_fresh_age(&self, server: &Server, now: Timestamp) -> Duration {
        let minutes = self.cycle_of(server);
        let hour = Duration::from_secs(3_600);
        let calendar = Calendar::named(&self.schedule.time_zone).unwrap_or(Calendar::UTC);
        let is_steady =
            (calendar.minute_at(now.before(2 * hour)) + 120) % 1_440 == calendar.minute_at(now);
        Duration::from_secs(u64::from(minutes) * 120)
            + if minutes < 60 && is_steady {
                hour / 12
            } else {
                hour
            }
    }
}

/// The state of all servers, with their networks, tasks, snapshots and schedules.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Compute {
    pub(super) hosts: BTreeMap<HostId, EngineHost>,
    pub(super) leases: BTreeMap<HostId, HostLeases>,
    /// The hosts that were removed from the cluster.
    pub(super) removed: BTreeSet<HostId>,
    /// The pools that reinstalled hosts had before, and have yet to adopt.
    pub(super) awaited_pools: BTreeMap<HostId, Vec<Pool>>,
    /// The hosts that do not answer, each with the time of its last contact.
    pub(super) silent: BTreeMap<HostId, Timestamp>,
    /// The faults of hosts, each with its start time.
    pub(super) faults: BTreeMap<HostId, BTreeMap<HostFault, Timestamp>>,
    /// The hosts that are being drained, or are getting their servers back.
    pub(super) drains: BTreeMap<HostId, Drain>,
    pub(super) networks: BTreeMap<String, ServerNetwork>,
    /// The state of each network's bridge, keyed like `networks` by the lower-case name.
    pub(super) bridges: BTreeMap<String, Bridges>,
    /// The name servers and NAT of the networks that have any, under the keys of `networks`.
    pub(super) services: BTreeMap<String, NetworkServices>,
    /// The policies of the networks that have one, under the keys of `networks`.
    pub(super) policies: BTreeMap<String, NetworkPolicy>,
    /// What the servers of each network may reach, under the keys of `networks`.
    #[serde(default)]
    pub(super) reaches: BTreeMap<String, Vec<ReachRule>>,
    /// The public addresses that each host has found on its machine.
    #[serde(default)]
    pub(super) public_addresses: BTreeMap<HostId, Vec<IpAddr>>,
    /// The hosts that have yet to report, after an upgrade, which services of hosts their guests
    /// use.
    #[serde(default)]
    pub(super) unguarded: BTreeSet<HostId>,
    pub(super) routes: Routes,
    pub(super) fencing: fencing::Fencing,
    pub(super) certificates: certificates::Certificates,
    /// The quotas that the provider has set, by customer.
    pub(super) quotas: BTreeMap<String, BTreeMap<Resource, u64>>,
    pub(super) capacities: Capacities,
    /// The kinds of packets that each server's filter has caught, and when that was last reported.
    pub(super) filtered: BTreeMap<ServerId, (Timestamp, Vec<Filtered>)>,
    pub(super) service_facts: BTreeMap<ServerId, ServiceFacts>,
    pub(super) images: BTreeMap<String, AddedImage>,
    pub(super) servers: BTreeMap<ServerId, Server>,
    /// The deleted servers that still have snapshots.
    pub(super) deleted: BTreeMap<ServerId, Deleted>,
    /// The most recently removed servers, which are known to be off; oldest first.
    #[serde(default)]
    pub(super) removed_servers: VecDeque<ServerId>,
    pub(super) kept: kept::Kept,
    #[serde(rename = "jobs")]
    pub(super) tasks: BTreeMap<TaskId, Task>,
    /// The tasks that have not ended, in the order of their start.
    pub(super) open: Vec<TaskId>,
    /// The tasks that have ended, in the order of their end.
    pub(super) ended: VecDeque<TaskId>,
    /// The volumes and snapshots that hosts must remove, each with the task that left it.
    pub(super) leftovers: BTreeMap<Leftover, Option<TaskId>>,
    /// The settings for each volume that a host has yet to keep as data left behind, under the id
    /// that its snapshot gets. They outlast the server.
    pub(super) abandoned: BTreeMap<RecoveryPointId, (ServerId, ServerSpec)>,
    /// The snapshots of each server, including deleted servers, the oldest first.
    pub(super) points: BTreeMap<ServerId, Vec<RecoveryPoint>>,
    /// The order, size and last check of each snapshot; copies in several pools share one entry.
    pub(super) facts: BTreeMap<RecoveryPointId, RecoveryPointFacts>,
    pub(super) datasets: BTreeMap<String, Dataset>,
    /// The datasets defined after retention by time was introduced. Their retention is a deliberate
    /// choice.
    #[serde(default)]
    pub(super) meant_retentions: BTreeSet<String>,
    /// The repositories of the datasets that have one, under the keys of `datasets`.
    pub(super) repositories: BTreeMap<String, RepositoryState>,
    pub(super) sites: Sites,
    pub(super) plans: BTreeMap<String, ScheduleState>,
    /// Addresses that servers no longer use. Phones still contact them, so they are not used as
    /// decoys.
    pub(super) retired: VecDeque<IpAddr>,
    /// The customer that has each server's address, and since when.
    pub(super) holders: BTreeMap<IpAddr, (String, Timestamp)>,
    pub(super) lists: AllLists,
    /// The customers to which networks are offered, under the keys of `networks`; `None`: all.
    pub(super) offers: BTreeMap<String, BTreeSet<Option<String>>>,
    /// The customers that are being removed.
    pub(super) removals: BTreeSet<String>,
    pub(super) usage: UsageBook,
    outages: outages::Outages,
    #[serde(rename = "terms")]
    pub(super) customer_limits: CustomerLimits,
    /// What the provider has written about customers.
    pub(super) descriptions: BTreeMap<String, CustomerDescribed>,
    /// The open batches and the last ended ones, in the order of their start.
    batches: Vec<Batch>,
    pub(super) defaults: Option<Defaults>,
    /// The cluster's time zone, which determines when nightly maintenance runs.
    time_zone: Option<String>,
    /// The call retention settings of each customer, and of the cluster under `None`.
    pub(super) call_records: BTreeMap<Option<String>, CallRecordsSet>,
    /// The response to toll fraud for each customer.
    #[serde(rename = "tolls")]
    pub(super) toll_fraud_settings: BTreeMap<String, CustomerTollFraudSet>,
    /// The home country of the cluster, under `None`, and of each customer.
    #[serde(default)]
    pub(super) homes: BTreeMap<Option<String>, log_format::event::Country>,
    /// Whether the log was created by version 0.2.0 or later; `None` until that is known.
    pub(super) is_new: Option<bool>,
    /// When the default interval between restore tests last changed.
    #[serde(rename = "proof_cycle_set_at")]
    pub(super) restore_test_cycle_set_at: Timestamp,
    /// Until when each host rests after a restore test.
    pub(super) rests_until: BTreeMap<HostId, Timestamp>,
    pub(super) routines: Routines,
    /// When the cluster was recovered from the state of a lost cluster.
    #[serde(default)]
    pub(super) recovered_at: Timestamp,
    #[serde(default)]
    pub(super) choices: choices::Choices,
    #[serde(skip)]
    derived: derived::Derived,
    /// The log's level, which determines the features that apply when events are folded.
    level: Level,
    /// The number of events applied to this state.
    revision: u64,
}

impl Compute {
    /// Whether the log's level has a feature.
    pub(crate) fn has(&self, feature: Feature) -> bool {
        feature.is_enabled_at(self.level)
    }

    /// A counter that rises with every change of this state.
    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// The hosts that have, or had, an engine service.
    pub fn engine_hosts(&self) -> impl Iterator<Item = HostId> {
        self.hosts.keys().copied()
    }

    /// The engine service of a host.
    pub fn host(&self, host: HostId) -> Option<&EngineHost> {
        self.hosts.get(&host)
    }

    /// Whether a host takes its replicated servers off the network when it loses contact with the
    /// majority. If not, its servers may still be running while it is unreachable.
    pub fn has_leases(&self, host: HostId) -> bool {
        self.host(host).is_some_and(|known| known.lease_seconds > 0)
    }

    /// Finds a pool by its host and name.
    pub fn pool(&self, place: &PoolRef) -> Option<&Pool> {
        self.host(place.host)?
            .capabilities
            .pools
            .iter()
            .find(|pool| pool.name == place.pool)
    }

    /// Every network, in order of name.
    pub fn networks(&self) -> impl Iterator<Item = &ServerNetwork> {
        self.networks.values()
    }

    /// Finds a network by its name, ignoring case.
    pub fn network(&self, name: &str) -> Option<&ServerNetwork> {
        self.networks.get(&name.to_ascii_lowercase())
    }

    /// Every server, in order of id.
    pub fn servers(&self) -> impl Iterator<Item = &Server> {
        self.servers.values()
    }

    /// Each address of a server, with that server.
    pub fn servers_with_address(&self) -> impl Iterator<Item = (IpAddr, &Server)> {
        self.servers().flat_map(|server| {
            server
                .profile
                .addresses()
                .map(move |address| (address.address, server))
        })
    }

    pub fn server(&self, id: ServerId) -> Option<&Server> {
        self.servers.get(&id)
    }

    /// Finds a server by its name.
    pub fn server_named(&self, name: &str) -> Option<&Server> {
        self.servers().find(|server| server.profile.name == name)
    }

    /// The server that has a MAC address.
    pub fn server_with_mac(&self, mac: Mac) -> Option<&Server> {
        self.other_server_with_mac(mac, None)
    }

    /// The server other than `except` that has this MAC address, in its settings or because it
    /// still runs with it.
    pub(super) fn other_server_with_mac(
        &self,
        mac: Mac,
        except: Option<ServerId>,
    ) -> Option<&Server> {
        self.servers()
            .filter(|server| Some(server.id) != except)
            .find(|server| {
                server.profile.nics.iter().any(|nic| nic.mac == mac)
                    || server.condition.0 == Condition::Running(Some(mac))
                    || self
                        .further_addresses(server)
                        .any(|address| address == AllowedAddress::Mac(mac))
            })
    }

    /// The state of a server, as its host last reported it.
    pub fn state_of(&self, server: &Server) -> ServerPhase {
        let mut tasks = self
            .open_tasks()
            .filter(|task| task.server() == Some(server.id));
        let task = tasks.rfind(|task| {
            task.controls_start_and_stop() || (task.changes_host() && !task.awaits_idle())
        });
        match (task, &server.condition.0) {
            (Some(task), _) if task.creates_server() => ServerPhase::Creating,
            (Some(task), _) if task.changes_host() => ServerPhase::Moving,
            (Some(task), _) if task.work == TaskKind::Delete => ServerPhase::Deleting,
            (Some(task), Condition::Running(_)) if task.step() == Some(Step::Stop) => {
                ServerPhase::Stopping
            }
            (Some(_), _) if server.is_on => ServerPhase::Starting,
            (Some(_), _) => ServerPhase::Stopped,
            (None, Condition::Failed(_)) if server.is_reconciled => ServerPhase::Failed,
            (None, Condition::Running(_)) if server.is_on => ServerPhase::Running,
            (None, Condition::Stopped(_)) if !server.is_on && server.is_reconciled => {
                ServerPhase::Stopped
            }
            (None, _) if server.is_on => ServerPhase::Starting,
            (None, _) => ServerPhase::Stopping,
        }
    }

    pub fn task(&self, id: TaskId) -> Option<&Task> {
        self.tasks.get(&id)
    }

    /// The tasks that have not ended, in the order of their start.
    pub fn open_tasks(&self) -> impl DoubleEndedIterator<Item = &Task> {
        self.open.iter().filter_map(|id| self.task(*id))
    }

    /// All tasks: first the running ones, then the ended ones, each group the newest first.
    pub fn tasks(&self) -> impl Iterator<Item = &Task> {
        self.open_tasks()
            .rev()
            .chain(self.ended.iter().rev().filter_map(|id| self.task(*id)))
    }

    /// The newest task that tried to move a server to another host, whatever its outcome.
    pub fn last_move_of(&self, server: ServerId) -> Option<&Task> {
        self.tasks()
            .find(|task| task.server() == Some(server) && task.changes_host())
    }

    /// The tasks that stop a server at its next moment without a call.
    pub(super) fn waiting_stops(&self, server: ServerId) -> impl Iterator<Item = &Task> {
        self.open_tasks().filter(move |task| {
            task.server() == Some(server) && matches!(task.work, TaskKind::Stop { .. })
        })
    }

    /// The volumes and snapshots that hosts have to remove, each with the task that left it.
    pub fn leftovers(&self) -> impl Iterator<Item = (&Leftover, Option<TaskId>)> {
        self.leftovers
            .iter()
            .map(|(leftover, task)| (leftover, *task))
    }

    /// The host that has to remove an old volume of a task's server before the task can go on. The
    /// task's transfer would show that host a later epoch, after which it refuses the removal.
    pub fn host_with_blocking_leftover(&self, task: &Task) -> Option<HostId> {
        let destination = match (&task.work, task.step()) {
            (TaskKind::Rollback { from, .. }, Some(Step::Send)) => from,
            _ if task.is_failback_to_another_host() => &task.at,
            _ => task.work.target()?,
        };
        let server = task.server()?;
        let host = destination.host;
        let is_in_the_way = |leftover: &Leftover| {
            (leftover.server, leftover.place.host) == (server, host)
                && !matches!(
                    leftover.remains,
                    LeftoverKind::Snapshot(_) | LeftoverKind::Image(..)
                )
        };
        self.leftovers.keys().any(is_in_the_way).then_some(host)
    }

    /// The snapshots of a server in all pools, the oldest first.
    pub fn points_of(&self, server: ServerId) -> &[RecoveryPoint] {
        self.points.get(&server).map_or(&[], Vec::as_slice)
    }

    /// All snapshots.
    pub fn points(&self) -> impl Iterator<Item = &RecoveryPoint> {
        self.points.values().flatten()
    }

    /// A snapshot in one pool.
    pub fn point(
        &self,
        server: ServerId,
        id: RecoveryPointId,
        place: &PoolRef,
    ) -> Option<&RecoveryPoint> {
        self.points_of(server)
            .iter()
            .find(|point| point.id == id && point.place == *place)
    }

    /// The recovery points from which another host can take a server over, the oldest first.
    pub fn replicas<'a>(
        &'a self,
        server: &'a Server,
    ) -> impl DoubleEndedIterator<Item = &'a RecoveryPoint> {
        let is_elsewhere = |point: &&RecoveryPoint| point.place.host != server.place.host;
        self.points_of(server.id)
            .iter()
            .filter(|point| matches!(point.purpose, SnapshotPurpose::Replica(_)))
            .filter(is_elsewhere)
    }

    /// Every dataset, in order of name.
    pub fn datasets(&self) -> impl Iterator<Item = &Dataset> {
        self.datasets.values()
    }

    pub fn dataset(&self, name: &str) -> Option<&Dataset> {
        self.datasets.get(name)
    }

    /// Every schedule, in order of name.
    pub fn plans(&self) -> impl Iterator<Item = &ScheduleState> {
        self.plans.values()
    }

    /// The schedules that select a server, in order of name. This does not scan other customers'
    /// schedules.
    pub fn plans_of<'a>(&'a self, server: &Server) -> impl Iterator<Item = &'a ScheduleState> {
        server.schedules.iter().filter_map(|name| self.plan(name))
    }

    /// Finds a schedule by its name.
    pub fn plan(&self, name: &str) -> Option<&ScheduleState> {
        self.plans.get(name)
    }

    /// Finds a run by its id, and returns it with its schedule.
    pub fn run(&self, id: RunId) -> Option<(&ScheduleState, &Run)> {
        self.plans()
            .find_map(|plan| Some((plan, plan.runs.iter().rfind(|run| run.id == id)?)))
    }

    /// The ids of the keys that decrypt the root passwords of running tasks, and the secrets of
    /// repositories and sites.
    pub fn secret_keys(&self) -> BTreeSet<SecretId> {
        let key = |task: &Task| {
            if let TaskKind::Create {
                password: Some(sealed),
                ..
            } = &task.work
            {
                Some(sealed.key)
            } else if let TaskKind::MakePool {
                site: PoolSite::Ceph(ceph),
                ..
            } = &task.work
            {
                Some(ceph.1.key)
            } else {
                None
            }
        };
        let of_setups = self
            .open_tasks()
            .filter_map(|task| Some(task.setup.as_ref()?.key));
        let of_repositories = self
            .repositories
            .values()
            .map(|state| state.repository.secrets.key);
        let of_sites = self.sites().map(|state| state.site.key.key);
        self.open_tasks()
            .filter_map(key)
            .chain(of_setups)
            .chain(self.keys_of_updates())
            .chain(self.keys_of_test_accounts())
            .chain(of_repositories)
            .chain(of_sites)
            .chain(self.fence_key().map(|sealed| sealed.key))
            .chain(self.certificates.secret_keys())
            .collect()
    }

    /// The first kind of object that a customer still owns, such as "networks"; `None`: it owns
    /// none.
    pub(in crate::decide) fn use_of(&self, customer: &str) -> Option<&'static str> {
        let uses = [
            (
                "virtual servers",
                self.servers()
                    .any(|server| server.profile.customer == customer),
            ),
            (
                "networks",
                self.networks().any(|network| network.customer == customer),
            ),
            (
                "backups",
                self.points().any(|point| {
                    point.profile.customer == customer && !self.is_kept_for_undelete(point)
                }),
            ),
            (
                "sites",
                self.sites()
                    .filter_map(|state| state.site.policy())
                    .any(|policy| policy.customer == customer),
            ),
        ];
        uses.into_iter()
            .find_map(|(what, is_used)| is_used.then_some(what))
    }
}
