//! Hosts with servers: for each an engine service in memory, and a shell around the
//! product's reconciler. They follow either real nodes (`world/servers.rs`) or a plain log
//! (`plain.rs`), which is fast enough for the matrix of kills (`matrix.rs`) and the scenarios
//! (`scenarios.rs`). The sequence judge (`sequences.rs`) has two clusters of them.
//!
//! ```text
//!  log ──state──> Shell ──orders──> Engine        Checks: the log against all engines
//!   ^               │
//!   └──requests─────┘
//! ```

mod checks;
mod engine;
mod flight;
mod matrix;
mod phones;
mod plain;
mod scenarios;
pub mod sequences;
mod shell;
mod test_calls;
mod users;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::envelope::Envelope;
use log_format::event::{LeaseAbsence, Output, Problem};
use log_format::ids::{HostId, LogIndex, ServerId, TaskId};
use projections::inventory::Report;
use projections::model::{Compute, ComputeCommand, Model};

use self::checks::{Checks, Machines};
use self::engine::{Ceph, Engine};
pub use self::matrix::{matrix, shared_matrix};
pub use self::plain::run_servers;
pub use self::scenarios::scenarios;
use self::shell::Shell;
use crate::check::Violation;
use crate::prng::Prng;

/// Time between two steps of all hosts.
pub(crate) const STEP: Duration = Duration::from_millis(500);
/// The time without faults within which all tasks must end and all leftovers must be removed.
pub(crate) const SETTLED_WITHIN: Duration = Duration::from_secs(300);
/// The length of a lease. It is shorter than the product's, so that leases expire often.
const LEASE_SECONDS: u32 = 8;
/// The long lease of a process that stops gracefully. It expires during some absences.
const LONG_LEASE_SECONDS: u32 = 40;

/// A defect of the engine or the shell in memory: something that the real ones must not have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EngineDefect {
    /// The engine accepts orders of earlier epochs.
    NoEpochCheck,
    /// The engine leaves a server on the network after its lease.
    NoWatchdog,
    /// The store accepts a snapshot that it has dropped before.
    DroppedComesBack,
}

/// Counters of the work on servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Work {
    /// Tasks that were completed.
    pub done: u64,
    /// Tasks that were undone.
    pub undone: u64,
    /// Completed moves.
    pub moves: u64,
    /// Completed takeovers.
    pub takeovers: u64,
    /// Takeovers that went ahead without their source host.
    pub lapses: u64,
    /// Takeovers that the cluster started by itself.
    pub failovers: u64,
    /// Processes, engine services and machines that were killed.
    pub kills: u64,
    /// Exemptions from the checks.
    pub exempted: ExemptionCounts,
}

/// How many runs have needed each exemption from the checks of servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ExemptionCounts {
    /// A server ran twice after a forced takeover.
    pub forced: u64,
    /// A server ran twice because the engine service, which had to stop it, was dead.
    pub unwatched: u64,
    /// A rollback ended while it replaced a volume, so that its server may have none.
    pub interrupted_rollback: u64,
}

impl ExemptionCounts {
    /// Adds the counters of another run.
    pub fn add(
        &mut self,
        Self {
            forced,
            unwatched,
            interrupted_rollback,
        }: &Self,
    ) {
        self.forced += forced;
        self.unwatched += unwatched;
        self.interrupted_rollback += interrupted_rollback;
    }
}

impl Work {
    /// Adds the counters of another run.
    pub fn add(
        &mut self,
        Self {
            done,
            undone,
            moves,
            takeovers,
            lapses,
            failovers,
            kills,
            exempted,
        }: &Self,
    ) {
        self.done += done;
        self.undone += undone;
        self.moves += moves;
        self.takeovers += takeovers;
        self.lapses += lapses;
        self.failovers += failovers;
        self.kills += kills;
        self.exempted.add(exempted);
    }
}

/// What a host asks of the cluster.
#[derive(Debug, Clone)]
pub(crate) enum Request {
    /// A host's report or a user's command.
    Submit(Box<ComputeCommand>),
    /// Asks a majority to confirm the host's state; answered by [`Site::confirmed`] with this time.
    Confirm(Duration),
    /// The process has stopped gracefully and is to end now. After a shutdown, its machine powers
    /// off too.
    End(LeaseAbsence),
}

/// The state of the cluster during one step.
pub(crate) struct StepContext<'a> {
    pub(crate) now: Duration,
    /// The state of each host whose process runs and is not paused.
    pub(crate) states: BTreeMap<HostId, &'a Compute>,
    /// Directions in which no transfer gets through.
    pub(crate) cut: BTreeSet<(HostId, HostId)>,
}

/// The simulated machines of one cluster.
#[derive(Clone)]
pub(crate) struct Site {
    prng: Prng,
    engines: BTreeMap<HostId, Engine>,
    ceph: Ceph,
    phones: phones::Phones,
    shells: BTreeMap<HostId, Shell>,
    checks: Checks,
    /// Whether users submit commands, requests fail, and servers and engine services end at random.
    has_faults: bool,
    /// Whether users mostly stay idle once a server has a recovery point, and order no takeovers,
    /// so that failovers can happen.
    is_unattended: bool,
    requests: Vec<(HostId, Request)>,
    /// The lease in the configuration of each host that does not have [`LEASE_SECONDS`].
    lease_seconds: BTreeMap<HostId, u32>,
    /// The servers that have a call.
    servers_with_calls: BTreeSet<ServerId>,
    /// Second copies of reports about leases, each with the time at which it is submitted.
    late_reports: Vec<(Duration, HostId, Report)>,
    /// What the hosts ask of repositories and of other clusters.
    external_requests: ExternalRequests,
    /// The size in bytes of each server that has grown.
    sizes: BTreeMap<ServerId, u64>,
    /// The updates whose command has begun, each with its host.
    started_updates: BTreeMap<TaskId, HostId>,
}

/// Requests that leave the cluster, and their answers. The cluster's owner answers them.
#[derive(Clone, Default)]
struct ExternalRequests {
    /// The waiting task steps, each with its result once it has one.
    steps: BTreeMap<(HostId, TaskId), Option<Result<Output, Problem>>>,
    /// The queries of booting hosts to sites. Once a site has answered, the value lists the servers
    /// that it runs.
    site_queries: BTreeMap<(HostId, String), Option<Vec<ServerId>>>,
    /// The hosts that have learnt of their removal.
    removed: BTreeSet<HostId>,
}

impl Site {
    pub(crate) fn new(prng: Prng, hosts: &[HostId], defect: Option<EngineDefect>) -> Self {
        Self {
            prng,
            engines: hosts
                .iter()
                .map(|host| (*host, Engine::new(*host, defect)))
                .collect(),
            ceph: Ceph::default(),
            phones: phones::Phones::default(),
            shells: hosts.iter().map(|host| (*host, Shell::default())).collect(),
            checks: Checks::default(),
            has_faults: false,
            is_unattended: false,
            requests: Vec::new(),
            lease_seconds: BTreeMap::new(),
            servers_with_calls: BTreeSet::new(),
            late_reports: Vec::new(),
            external_requests: ExternalRequests::default(),
            sizes: BTreeMap::new(),
            started_updates: BTreeMap::new(),
        }
    }

    /// Enables simulated users and random faults, until [`Self::disable_faults`].
    pub(crate) fn enable_faults(&mut self) {
        self.has_faults = true;
        self.checks.exempts_unwatched = true;
        self.is_unattended = self.prng.chance_per_mille(400);
        for engine in self.engines.values_mut() {
            engine.lacks_classifier = self.prng.chance_per_mille(100) && !self.phones.has_agents;
        }
    }

    pub(crate) fn disable_faults(&mut self) {
        self.has_faults = false;
        self.servers_with_calls.clear();
    }

    /// The state after all log entries so far.
    pub(crate) fn model(&self) -> &Model {
        &self.checks.model
    }

    pub(crate) fn work(&self) -> Work {
        self.checks.work
    }

    /// Checks a committed entry, before any host has acted on it.
    pub(crate) fn check_entry(
        &mut self,
        index: LogIndex,
        envelope: &Envelope,
    ) -> Result<(), Violation> {
        self.checks.apply_and_check(
            index,
            envelope,
            Machines {
                engines: &self.engines,
                ceph: &self.ceph,
            },
        )
    }

    /// Lets every machine work for one step. Returns what the hosts ask of the cluster.
    pub(crate) fn step(
        &mut self,
        context: &StepContext<'_>,
    ) -> Result<Vec<(HostId, Request)>, Violation> {
        let requests = self.work_for_a_step(context);
        self.checks
            .check_single_instance(
                Machines {
                    engines: &self.engines,
                    ceph: &self.ceph,
                },
                context.now,
            )
            .map(|()| requests)
    }

    fn work_for_a_step(&mut self, context: &StepContext<'_>) -> Vec<(HostId, Request)> {
        if self.has_faults {
            self.inject_faults(context);
        }
        for host in self.engines.keys().copied().collect::<Vec<_>>() {
            self.engines
                .entry(host)
                .and_modify(|engine| engine.advance_time(&mut self.ceph, context.now));
            self.advance_abandoned(host, context);
            if let Some(state) = context.states.get(&host) {
                self.step_process(host, state, context);
            }
        }
        self.exchange_frames(context.now);
        for (_, host, report) in Vec::from_iter(
            self.late_reports
                .extract_if(.., |(due, ..)| *due <= context.now),
        ) {
            self.submit_report(host, report);
        }
        std::mem::take(&mut self.requests)
    }

    fn inject_faults(&mut self, context: &StepContext<'_>) {
        for (host, state) in &context.states {
            let is_protected = state
                .inventory()
                .servers()
                .any(|server| server.is_on && state.inventory().replicas(server).next().is_some());
            if self.is_unattended && !is_protected && self.prng.chance_per_mille(200) {
                let command = users::next_protection_command(&mut self.prng, state, *host);
                self.requests
                    .extend(command.map(|command| (*host, Request::Submit(Box::new(command)))));
            }
            if self.is_unattended && self.prng.chance_per_mille(800) {
                continue;
            }
            if self.prng.chance_per_mille(150) {
                let hosts: Vec<_> = self.engines.keys().copied().collect();
                let is_away = |other| {
                    !context.states.contains_key(&other) || context.cut.contains(&(*host, other))
                };
                // The rescue is drawn in either case, so that both modes use the same random
                // numbers.
                let rescue = users::rescue(&mut self.prng, state, is_away);
                let rescue = if self.is_unattended { None } else { rescue };
                let command =
                    rescue.or_else(|| users::random_command(&mut self.prng, state, &hosts));
                self.requests
                    .extend(command.map(|command| (*host, Request::Submit(Box::new(command)))));
            }
            if self.prng.chance_per_mille(5) {
                let downtime = self.prng.log_uniform_up_to(Duration::from_secs(60));
                self.kill_service(*host, context.now + downtime);
            }
            if self.prng.chance_per_mille(4) {
                let long_absence = LeaseAbsence::Stopped(LONG_LEASE_SECONDS);
                let absence = if self.prng.chance_per_mille(300) {
                    LeaseAbsence::ShutDown
                } else {
                    long_absence
                };
                self.stop_gracefully(*host, absence, context.now);
            }
            for server in state.inventory().servers() {
                if self.prng.chance_per_mille(20) {
                    // The chosen server ends its call, or begins one.
                    if !self.servers_with_calls.remove(&server.id) {
                        self.servers_with_calls.insert(server.id);
                    }
                    break;
                }
            }
            // The start that follows a crash races with the stop of a move or a takeover.
            let is_critical = state
                .inventory()
                .open_tasks()
                .any(|task| task.changes_host() && task.at.host == *host);
            if self
                .prng
                .chance_per_mille(if is_critical { 150 } else { 10 })
                && let Some(engine) = self.engines.get_mut(host)
            {
                engine.guests.pop_first();
            }
        }
    }

    /// Ends the host's process. Its servers run on, and some of its requests are still carried out.
    pub(crate) fn kill_process(&mut self, host: HostId) {
        // A machine that is shutting down starts no further process before its next boot.
        if self
            .engines
            .get(&host)
            .is_some_and(|engine| engine.is_shutting_down)
        {
            return self.cut_power(host);
        }
        self.checks.work.kills += 1;
        let mut old_shell = self
            .shells
            .insert(host, Shell::default())
            .unwrap_or_default();
        if let Some(engine) = self.engines.get_mut(&host).filter(|engine| engine.is_up()) {
            engine.late_grant = old_shell.grant.take();
        }
        // The next process may have another configuration.
        if let Some(seconds) = self.prng.pick(&[0, LEASE_SECONDS, LEASE_SECONDS, 30])
            && self.has_faults
            && self.prng.chance_per_mille(200)
        {
            self.lease_seconds.insert(host, *seconds);
        }
        for flight in old_shell
            .into_flights()
            .filter(|flight| !flight.is_transfer())
        {
            self.abandon(host, flight);
        }
    }

    /// Ends the engine service with all its requests, until that time. Its servers run on.
    fn kill_service(&mut self, host: HostId, until: Duration) {
        self.checks.work.kills += 1;
        self.engines
            .entry(host)
            .and_modify(|engine| engine.kill(until));
    }

    /// Cuts the machine's power, until [`Self::boot`].
    pub(crate) fn cut_power(&mut self, host: HostId) {
        self.checks.work.kills += 1;
        self.shells.insert(host, Shell::default());
        self.engines.entry(host).and_modify(Engine::lose_power);
    }

    pub(crate) fn boot(&mut self, host: HostId) {
        self.engines.entry(host).and_modify(Engine::boot);
    }

    /// Why the machines do not match the log yet.
    pub(crate) fn pending_work(&self, now: Duration) -> Option<String> {
        let late = self
            .late_reports
            .first()
            .map(|late| format!("{late:?} is on its way"));
        late.or_else(|| {
            self.checks.pending_work(
                Machines {
                    engines: &self.engines,
                    ceph: &self.ceph,
                },
                now,
            )
        })
    }
}
