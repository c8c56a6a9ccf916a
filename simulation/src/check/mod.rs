//! Conditions that must hold, checked after every iteration of a host and at the end of a run.
//!
//! - [`Checker::Log`]: committed entries never change; each was on the disk of the host that
//!   applied it
//! - [`Checker::Once`]: a command id, a request and an observation are in the log at most once
//! - [`Checker::Time`]: `accepted_at` rises from entry to entry
//! - [`Checker::Leadership`]: one leader in each term, whose log has all committed entries; no
//!   commit or applied index of a process goes back
//! - [`Checker::Durability`]: what a host guarantees is on its disk before it says so, and still
//!   there after any crash
//! - [`Checker::State`]: equal state hash at equal applied index, also of rebuilt models
//! - [`Checker::Protection`]: the plan agrees with a simple reading of the log: every block, denial
//!   and allowance
//! - [`Checker::Kernel`]: a kernel that gets single changes has what the whole plan says; no block
//!   stays provisional
//! - [`Checker::Linear`]: changes and reads of the settings are linearizable
//! - [`Checker::Answers`]: requests that were answered as committed are in the log at that position
//! - [`Checker::Batches`]: several blocks requested at once are all in one entry, or none is in the
//!   log
//! - [`Checker::Observations`]: the observations of a host are in the log, in order, unless the
//!   host crashed before they were spooled; the spool drops only failed authentications, and
//!   reports it
//! - [`Checker::Chapters`]: every disk verifies; all hosts have sealed the same chapters
//! - [`Checker::Erasure`]: erased data is on no disk
//! - [`Checker::Members`]: no host id is used twice; a new voter has entries of the log; a leader
//!   has the votes of a majority; at rest the largest odd number of hosts has a vote
//! - [`Checker::Servers`]: no server runs twice; names and addresses have one owner; a task
//!   ends done or undone; a move loses no write; every point of the log is there, and goes only for
//!   a newer one; a slot is claimed once
//! - [`Checker::Running`]: no host halts or fails to start
//! - [`Checker::Liveness`]: without faults, all work completes

mod answers;
mod batches;
mod disks;
mod leadership;
mod ledger;
mod linear;
mod members;
mod observations;
mod protection;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use consensus::core::{Promise, Status};
use log_format::envelope::{Envelope, Recorded};
use log_format::event::Event;
use log_format::ids::{HostId, LogIndex};
use log_format::spool::SpoolRecord;
use log_format::wal::{ConfState, EntryKind, LogEntry};
use node::{Node, Outcome};
use thiserror::Error;

use self::answers::Answers;
use self::batches::Batches;
use self::leadership::Leadership;
use self::ledger::Ledger;
use self::linear::Changes;
pub(crate) use self::members::Quorum;
use self::observations::Observations;
pub(crate) use self::observations::SpoolRoom;
use self::protection::Protection;
use crate::disk::Held;
use crate::host::{Host, ProcessId};
use crate::workload::{ObservationNumber, Submission};

/// The check that found a violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Checker {
    Log,
    Once,
    Time,
    Leadership,
    Durability,
    State,
    Protection,
    Kernel,
    Linear,
    Answers,
    Batches,
    Observations,
    Chapters,
    Erasure,
    Members,
    Servers,
    Sequences,
    Running,
    Liveness,
}

/// A violated condition.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{checker:?}: {detail}")]
pub struct Violation {
    pub checker: Checker,
    pub detail: String,
}

impl Violation {
    pub(crate) fn new(checker: Checker, detail: impl fmt::Display) -> Self {
        Self {
            checker,
            detail: detail.to_string(),
        }
    }
}

/// Returns a violation if the condition is false.
pub(crate) fn ensure(
    holds: bool,
    checker: Checker,
    detail: impl FnOnce() -> String,
) -> Result<(), Violation> {
    if holds {
        Ok(())
    } else {
        Err(Violation {
            checker,
            detail: detail(),
        })
    }
}

/// The state of all checks in a run.
#[derive(Default)]
pub(crate) struct Checks {
    ledger: Ledger,
    leadership: Leadership,
    answers: Answers,
    batches: Batches,
    observations: Observations,
    changes: Changes,
    /// The entries that each living process has applied.
    watched: BTreeMap<HostId, Watched>,
}

struct Watched {
    process_id: ProcessId,
    applied: LogIndex,
    protection: Protection,
    /// Whether the process has read entries whose attacks were already erased.
    lacks_erased: bool,
}

impl Checks {
    /// Starts with only the founders of the cluster.
    pub(crate) fn new(founders: &[HostId]) -> Self {
        let members = ConfState::new(founders.iter().copied(), []);
        Self {
            ledger: Ledger::new(members),
            ..Self::default()
        }
    }

    /// The members of consensus, according to the most advanced host.
    pub(crate) fn consensus_members(&self) -> &ConfState {
        self.ledger.members()
    }

    /// Whether a host was removed, according to the most advanced host.
    pub(crate) fn is_removed(&self, host: HostId) -> bool {
        self.ledger.is_removed(host)
    }

    pub(crate) fn asked(&mut self, submission: &Submission) {
        self.batches.record_request(submission);
    }

    /// Records the answer to a request, to be checked at the end.
    pub(crate) fn answered(&mut self, submission: &Submission, outcome: &Outcome, at: Duration) {
        self.answers.record_answer(submission, outcome);
        self.changes.record_change(submission, outcome, at);
    }

    /// Records a read of the settings' version.
    pub(crate) fn record_settings_read(
        &mut self,
        called: Duration,
        answered: Duration,
        version: u64,
    ) {
        self.changes.record_read(called, answered, version);
    }

    /// Notes an observation on a host.
    pub(crate) fn record_observation(
        &mut self,
        host: HostId,
        process_id: ProcessId,
        number: ObservationNumber,
    ) {
        self.observations.made(host, process_id, number);
    }

    /// Notes that a host's spool has written a record, or was too full for it.
    pub(crate) fn record_spooled(
        &mut self,
        host: HostId,
        record: &SpoolRecord,
        room: SpoolRoom,
    ) -> Result<(), Violation> {
        self.observations.spooled(host, record, room)
    }

    /// Notes damaged sectors in a host's spool.
    pub(crate) fn record_spool_damage(&mut self, host: HostId) {
        self.observations.spool_spoiled(host);
    }

    /// Checks a message between hosts.
    pub(crate) fn check_message(
        &mut self,
        from: HostId,
        promise: Option<Promise>,
        durable: Held,
    ) -> Result<(), Violation> {
        match promise {
            Some(promise) => self.leadership.check_promise(from, promise, durable),
            None => Ok(()),
        }
    }

    /// Checks a host after an iteration of its event loop.
    pub(crate) fn check_after_iteration(
        &mut self,
        id: HostId,
        host: &Host,
    ) -> Result<(), Violation> {
        let Some(node) = host.node() else {
            return Ok(());
        };
        let status = node.consensus();
        self.leadership.check(id, host.process_id(), &status)?;
        self.leadership
            .check_log(id, host, &status, self.ledger.last_position())?;
        let applied = node.applied();
        let watched = self.watched_process(id, host.process_id());
        ensure(
            watched.applied <= applied && applied <= status.commit,
            Checker::Leadership,
            || {
                format!(
                    "host {id} applied {applied} of {}, after {}",
                    status.commit, watched.applied
                )
            },
        )?;
        if watched.applied == applied {
            return Ok(());
        }
        self.read_applied(id, host, applied)?;
        self.compare_state(id, node)?;
        let watched = self.watched_process(id, host.process_id());
        watched.protection.check(id, &node.model())
    }

    fn watched_process(&mut self, id: HostId, process_id: ProcessId) -> &mut Watched {
        let fresh = || Watched {
            process_id,
            applied: LogIndex::new(0),
            protection: Protection::default(),
            lacks_erased: false,
        };
        let watched = self.watched.entry(id).or_insert_with(fresh);
        if watched.process_id != process_id {
            *watched = fresh();
        }
        watched
    }

    /// Reads the newly applied entries from the host's own disk.
    fn read_applied(
        &mut self,
        id: HostId,
        host: &Host,
        applied: LogIndex,
    ) -> Result<(), Violation> {
        let from = self.watched_process(id, host.process_id()).applied.next();
        // A host that has started from another host's state has yet to fetch the old chapters.
        let has_whole_log = host.node().is_some_and(Node::has_whole_log);
        let first = if has_whole_log {
            from
        } else {
            from.max(host.awaited_upto().min(self.ledger.last()).next())
        };
        let mut read = entries_on_disk(id, host, first, applied)?.into_iter();
        for index in (from.get()..=applied.get()).map(LogIndex::new) {
            let stored = if first <= index { read.next() } else { None };
            let mut envelope = stored
                .map(|entry| {
                    self.ledger
                        .check_or_append(id, entry, &mut self.observations)
                })
                .transpose()?
                .flatten();
            let is_erased = |recorded: &Recorded| matches!(recorded.event, Event::Erased(_));
            if index < first
                || envelope
                    .iter()
                    .flat_map(|envelope| &envelope.events)
                    .any(is_erased)
            {
                envelope = self.ledger.envelope_at(index);
                self.watched_process(id, host.process_id()).lacks_erased |= first <= index;
            }
            if let Some(envelope) = envelope {
                self.batches.check(index, &envelope)?;
                self.watched_process(id, host.process_id())
                    .protection
                    .fold(&envelope);
            }
        }
        self.watched_process(id, host.process_id()).applied = applied;
        Ok(())
    }

    fn compare_state(&mut self, id: HostId, node: &Node) -> Result<(), Violation> {
        let applied = node.applied();
        // Until the host applies the erasure itself, it knows less than hosts that saw the erased
        // data.
        let lacks_erased = self
            .watched
            .get(&id)
            .is_some_and(|watched| watched.lacks_erased);
        if lacks_erased && applied < self.ledger.erased_at() {
            return Ok(());
        }
        let Some(expected) = self.ledger.hash_at(applied) else {
            return Ok(());
        };
        ensure(expected == state_hash(node), Checker::State, || {
            format!("host {id} at {applied} differs from the rebuilt log")
        })
    }

    /// Whether all observations of living hosts are in the log.
    pub(crate) fn are_all_observations_logged(&self, hosts: &BTreeMap<HostId, Host>) -> bool {
        self.missing_observations(hosts).is_empty()
    }

    /// The observations that are missing from the log. Those of a removed host do not count.
    fn missing_observations(&self, hosts: &BTreeMap<HostId, Host>) -> Vec<ObservationNumber> {
        let is_owed = |id: HostId| !self.is_removed(id);
        self.observations.missing(hosts, &is_owed)
    }

    /// The number of missing observations, and a description of the first ones.
    pub(crate) fn describe_missing(&self, hosts: &BTreeMap<HostId, Host>) -> String {
        self.observations
            .describe(&self.missing_observations(hosts))
    }

    /// The entry that last erased attacks.
    pub(crate) fn erased_at(&self) -> LogIndex {
        self.ledger.erased_at()
    }

    /// The envelopes after an entry.
    pub(crate) fn envelopes_after(
        &self,
        index: LogIndex,
    ) -> impl Iterator<Item = (LogIndex, Envelope)> {
        self.ledger.envelopes_after(index)
    }

    /// Number of entries in the log.
    pub(crate) fn entry_count(&self) -> u64 {
        self.ledger.last().get()
    }

    /// Checks everything again when all hosts are at rest. Returns the number of erased attacks.
    pub(crate) fn check_at_end(
        &mut self,
        hosts: &BTreeMap<HostId, Host>,
    ) -> Result<u64, Violation> {
        self.answers.check(&self.ledger)?;
        self.changes.check()?;
        let missing = self.missing_observations(hosts);
        ensure(missing.is_empty(), Checker::Observations, || {
            format!("lost: {missing:?}")
        })?;
        let rebuilt = self.ledger.rebuilt_state_hash();
        let removed_hosts: BTreeSet<HostId> = hosts
            .keys()
            .copied()
            .filter(|id| self.is_removed(*id))
            .collect();
        for (id, host) in hosts.iter().filter(|(id, _)| !removed_hosts.contains(id)) {
            let Some(node) = host.node() else { continue };
            ensure(
                node.applied() == self.ledger.last(),
                Checker::Liveness,
                || {
                    format!(
                        "host {id} applied {} of {}",
                        node.applied(),
                        self.ledger.last()
                    )
                },
            )?;
            ensure(state_hash(node) == rebuilt, Checker::State, || {
                format!("host {id} differs from rebuilt models")
            })?;
            Protection::check_kernel(*id, host)?;
            for entry in entries_on_disk(*id, host, LogIndex::new(1), node.applied())? {
                self.ledger
                    .check_or_append(*id, entry, &mut self.observations)?;
            }
        }
        let running_hosts: Vec<(HostId, &Host)> = hosts
            .iter()
            .filter(|(id, host)| host.is_up() && !removed_hosts.contains(id))
            .map(|(id, host)| (*id, host))
            .collect();
        disks::check(&running_hosts)?;
        disks::check_erased(&self.ledger, &running_hosts)
    }
}

/// The entries up to an index on a host's disk.
fn entries_on_disk(
    id: HostId,
    host: &Host,
    from: LogIndex,
    upto: LogIndex,
) -> Result<Vec<LogEntry>, Violation> {
    let Some(history) = host.chapter_worker.history() else {
        return Ok(Vec::new());
    };
    // The host itself must find damaged data.
    let (disk, _) = host.drive.disk_and_directory();
    let read = || history.iter(from, upto.next()).collect();
    let entries: Result<Vec<LogEntry>, _> = disk.without_defects(read);
    entries.map_err(|error| {
        Violation::new(
            Checker::Log,
            format!("host {id} applied {upto}, but its disk says: {error}"),
        )
    })
}

fn state_hash(node: &Node) -> [u8; 32] {
    node.model().whole_hash()
}

/// The envelope of an entry. Consensus's own entries have none.
fn decode_envelope(entry: &LogEntry) -> Result<Option<Envelope>, Violation> {
    if entry.kind != EntryKind::Normal || entry.data.is_empty() {
        return Ok(None);
    }
    let decoded = Envelope::decode(&entry.data).map(Some);
    decoded.map_err(|error| Violation::new(Checker::Log, format!("entry {}: {error}", entry.index)))
}

/// The last committed and applied index of a host, for the trace.
pub(crate) fn status_line(status: &Status, applied: LogIndex) -> String {
    format!(
        "{:?} term {} commit {} applied {applied}",
        status.role, status.term, status.commit
    )
}
