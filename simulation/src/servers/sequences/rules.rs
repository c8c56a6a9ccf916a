//! The judge's own model, and the checks of all rules but the sixth.

mod ages;
mod alerts;
mod data;
mod forecasts;
mod full_copies;
mod holders;
mod newer;
mod plain;
mod ports;
mod power;
mod reachability;
mod returns;
mod shared;
mod updates;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::event::{AllowedAddress, ComputeEvent, Event, TaskKind, TaskOutcome};
use log_format::ids::{HostId, ServerId, TaskId};
use projections::inventory::Task;

use self::forecasts::Forecast;
pub(super) use self::ports::CLOSABLE_PORTS;
pub(super) use self::power::DesiredPower;
use super::world::{ServerKey, Side, World};
use super::writes::{Write, Writes};
use super::{Check, Exemption, Verdict};

/// A server that runs on a host.
type Guest = (Side, HostId, ServerId);

/// What users have asked for and what servers have written, tracked independently of the logs.
#[derive(Default)]
pub(super) struct Judge {
    pub(super) verdict: Verdict,
    writes: Writes,
    /// Changes whenever a volume or a snapshot is added or removed.
    storage_fingerprint: u64,
    /// What each server's own volume last held.
    newest_writes: BTreeMap<ServerKey, Write>,
    /// The newest write of each server of the shared pool.
    newest_writes_in_ceph: BTreeMap<ServerId, Write>,
    /// What each server of the source held when its deletion took a snapshot.
    at_deletion: BTreeMap<ServerId, Write>,
    /// When each host of the source last had a fault other than that of a pool.
    troubled_at: BTreeMap<HostId, Duration>,
    /// The running servers, each with its exemption for running twice.
    guests: BTreeMap<Guest, Option<Exemption>>,
    /// The power state that users want for each server, and since when.
    desired_powers: BTreeMap<ServerKey, (DesiredPower, Duration)>,
    /// The servers whose deletion a user has confirmed.
    deleted: BTreeSet<ServerKey>,
    /// The servers that are restricted to domestic calls, and whether each was seen with that
    /// filter.
    restricted: BTreeMap<ServerKey, bool>,
    /// The ports that users have closed on the source's servers.
    closed_ports: BTreeMap<ServerKey, ports::ClosedPorts>,
    /// The suspended customers.
    suspended: BTreeSet<String>,
    /// The servers of customers whose removal a user has confirmed.
    of_removed_customers: BTreeSet<ServerKey>,
    /// The site's servers that must not run because of their state at the source.
    barred_at_site: BTreeSet<ServerId>,
    /// The servers that the site kept when a pairing ended. Their source no longer controls them.
    kept_by_site: BTreeSet<ServerId>,
    /// When each server of the source last got another state or another address.
    changed_at: BTreeMap<ServerId, Duration>,
    /// The source's servers that the site runs, and since when.
    taken_by_site: BTreeMap<ServerId, Duration>,
    /// The trunk's account of each server, named after the first server that had it.
    trunk_accounts: BTreeMap<ServerKey, (ServerKey, Duration)>,
    /// The first server that had each server's data, before any restore, import or takeover.
    ancestors: BTreeMap<ServerKey, ServerKey>,
    /// The ancestors of servers that were deleted while the site ran them.
    deleted_at_site: BTreeSet<ServerKey>,
    /// The addresses that the provider has given to a second server.
    shared_addresses: BTreeSet<(Side, AllowedAddress)>,
    /// The data that a rollback or a failback has given each server, and the jobs that have tried
    /// to copy it since.
    replaced_data: BTreeMap<ServerId, (Write, BTreeSet<String>)>,
    /// The last write that was copied before a server got an earlier disk back.
    ahead_of_disk: BTreeMap<ServerId, Write>,
    /// How many hosts had a recovery point when each open move began, and why fewer may remain.
    moves: BTreeMap<TaskId, (usize, Option<Exemption>)>,
    /// The forecast of `readiness` before the last host's death. Any later event clears it.
    pub(super) forecast: Option<Forecast>,
    pub(super) plain: plain::Paths,
    targets: full_copies::Targets,
    grants: reachability::Grants,
    /// The updates whose command has begun. Each has a write of that time, until it is judged.
    updates: BTreeMap<TaskId, Option<Write>>,
}

impl World {
    /// Records the first violation of each check.
    pub(super) fn record_violation(&mut self, check: Check, detail: String) {
        if !self.judge.verdict.findings.contains_key(&check) {
            self.judge
                .verdict
                .lines
                .push(format!(" {}s {check:?}: {detail}", self.now.as_secs()));
            self.judge.verdict.findings.insert(check, detail);
        }
    }

    /// Reads the entries that were added to the logs since the last call.
    pub(super) fn process_new_events(&mut self) {
        self.watch_names();
        for side in Side::BOTH {
            self.check_certificates(side);
            for event in std::mem::take(&mut self.cluster_mut(side).unread_events) {
                self.last_entry_at = self.now;
                let Event::Compute(event) = event else {
                    continue;
                };
                if let ComputeEvent::TaskStarted(started) = &*event {
                    self.state(side)
                        .inventory()
                        .task(started.task)
                        .cloned()
                        .inspect(|task| self.on_task_started(side, task));
                } else if let (ComputeEvent::ServerUndeleted(undeleted), Side::Source) =
                    (&*event, side)
                {
                    self.note_undeletion(undeleted.subject.id);
                } else if let ComputeEvent::TaskEnded(ended) = &*event {
                    self.state(side)
                        .inventory()
                        .task(ended.task)
                        .cloned()
                        .inspect(|task| self.on_task_ended(side, task, &ended.ending));
                }
            }
        }
    }

    fn on_task_started(&mut self, side: Side, task: &Task) {
        let Some(id) = task.server() else { return };
        if matches!(
            task.work,
            TaskKind::Takeover {
                is_forced: true,
                ..
            }
        ) {
            self.judge
                .guests
                .entry((side, task.at.host, id))
                .and_modify(|exemption| *exemption = exemption.or(Some(Exemption::Forced)));
        }
        if task.work == TaskKind::Delete {
            self.on_deletion_started((side, id));
        }
        if side == Side::Source {
            self.check_age_at_start(task, id);
            self.check_full_copy_at_start(task, id);
            self.check_cause_of_failover(task, id);
            self.check_failover_from_frozen_agent(task, id);
        }
    }

    fn on_task_ended(&mut self, side: Side, task: &Task, outcome: &TaskOutcome) {
        let Some(subject) = &task.subject else { return };
        let problem_detail = if let TaskOutcome::Failed(problem) = outcome {
            problem.detail.as_str()
        } else {
            ""
        };
        let now = self.now.as_secs();
        let work = task.work.name();
        let end = outcome.name();
        let to = task
            .work
            .target()
            .map(|to| format!(" to h{}", to.host))
            .unwrap_or_default();
        let line = format!(
            " {now}s {}{work} of {} on h{}{to} {end} {problem_detail}",
            side.prefix(),
            subject.name,
            task.at.host
        );
        self.judge.verdict.lines.push(line);
        self.note_chosen_point(task, subject.id, outcome);
        if side == Side::Source {
            self.check_task_end_at_source(task, subject.id, outcome);
        }
        if *outcome == TaskOutcome::Completed {
            self.update_desired_power_after(side, task, subject.id);
            self.record_effect_on_data((side, subject.id), task);
            if side == Side::Source {
                self.check_age_at_end(task, subject.id);
                self.check_failover(task, subject.id);
            }
        }
    }

    /// Lets the running servers write, and checks what must hold at every moment.
    pub(super) fn check_every_step(&mut self) {
        self.watch_starts();
        self.watch_targets();
        self.let_servers_write();
        self.watch_updates();
        self.check_no_write_lost();
        self.watch_ceph();
        self.check_no_worse_than_plain();
        self.check_address_and_trunk_clashes();
    }

    pub(super) fn check_at_rest(&mut self) {
        self.check_images();
        self.check_left_behind_data_is_announced();
        self.check_copies_of_new_volumes();
        self.check_power();
        self.check_alerts();
        self.check_forecast();
        self.check_boots();
        self.check_hung_servers();
        self.check_forwards();
        self.check_names();
        self.check_drains();
        self.check_restrictions();
        self.check_closed_ports();
    }
}
