//! The list of recovery points and backups: their metadata, and the rules that keep the list in
//! line with the pools' contents.

use log_format::event::{
    Dataset, Event, Feature, Output, PoolRef, Problem, ProblemCode, RecoveryPoint,
    RecoveryPointLost, RecoveryPointMeasured, RecoveryPointTested, SitePointReceived,
    SnapshotPurpose, Step, Subject, TaskKind, TaskOutcome,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId, TaskId};
use log_format::time::Timestamp;

use super::state::{RecoveryPointFacts, RestoreTestResult};
use super::{Copies, Fold, Rules};
use crate::common::Calendar;
use crate::inventory::{Task, TestTimes};

/// The most lost snapshots that one log entry records; the host reports the rest next time.
const MAX_LOST_POINTS_PER_ENTRY: usize = 256;

/// The shortest schedule interval, in minutes, whose recovery points get their size measured. With
/// shorter intervals, measuring would cost more than copying.
const SHORTEST_MEASURED_CYCLE: u16 = 60;

/// What the current event has changed in the list of snapshots, for the subjects that build on this
/// one. It is empty between two events.
#[derive(Debug, Clone, Default)]
pub(crate) struct PointChanges {
    /// The snapshots that were listed, in that order.
    pub(crate) kept: Vec<KeptPoint>,
    /// Whether a server has lost its last snapshot.
    pub(crate) has_emptied_list: bool,
}

/// The owner of a newly listed snapshot.
#[derive(Debug, Clone)]
pub(crate) struct KeptPoint {
    pub(crate) customer: String,
    pub(crate) server: ServerId,
}

impl<'a> Copies<'a> {
    /// The order, size and last check of a snapshot.
    pub fn facts(self, point: &RecoveryPoint) -> Option<&'a RecoveryPointFacts> {
        self.state.facts.get(&point.id)
    }

    /// The result of a snapshot's last restore test. A base for incremental copies never has one.
    pub fn restore_test_of(self, point: &RecoveryPoint) -> Option<&'a RestoreTestResult> {
        if matches!(point.purpose, SnapshotPurpose::Base(_)) {
            return None;
        }
        self.facts(point)?.restore_test.as_ref()
    }

    /// Whether a snapshot passed its last restore test; `None`: it had none.
    pub(crate) fn has_passed_restore_test(self, point: &RecoveryPoint) -> Option<bool> {
        self.restore_test_of(point)
            .map(|check| check.problem.is_none())
    }

    /// Whether a restore test of this snapshot is in progress.
    pub fn is_being_tested(self, point: RecoveryPointId) -> bool {
        self.inventory()
            .open_tasks()
            .any(|task| task.work == TaskKind::RestoreTest { point })
    }

    /// The snapshots with the same server, purpose and pool as `point`, newest first.
    pub(crate) fn points_in_same_series(
        self,
        point: &'a RecoveryPoint,
    ) -> impl Iterator<Item = &'a RecoveryPoint> {
        self.inventory()
            .points_of(point.server)
            .iter()
            .rev()
            .filter(|peer| peer.purpose == point.purpose && peer.place == point.place)
    }

    pub(crate) fn dataset_of(self, point: &RecoveryPoint) -> Option<&'a Dataset> {
        if let SnapshotPurpose::Backup(name) = &point.purpose {
            self.dataset(name)
        } else {
            None
        }
    }

    /// The server from which a snapshot was taken, under the last name that the server had.
    pub fn subject_of(self, point: &RecoveryPoint) -> Subject {
        let subject_of_deleted = || {
            let name = self
                .state
                .deleted
                .get(&point.server)
                .map_or(&point.profile.name, |deleted_server| &deleted_server.name)
                .clone();
            Subject {
                id: point.server,
                name,
                customer: point.profile.customer.clone(),
            }
        };
        self.inventory()
            .server(point.server)
            .map_or_else(subject_of_deleted, |server| server.subject())
    }

    /// The snapshots whose size this host has yet to measure.
    pub fn unmeasured_points(self, host: HostId) -> impl Iterator<Item = &'a RecoveryPoint> {
        let is_wanted = move |point: &&RecoveryPoint| match &point.purpose {
            SnapshotPurpose::Base(_) | SnapshotPurpose::SentToSite(_) => false,
            // The source's quota needs the size of the oldest point only.
            SnapshotPurpose::FromSite(_) => {
                self.sites().points_from_site(point.server).next() == Some(point)
            }
            SnapshotPurpose::Replica(schedule) => self
                .plan(schedule)
                .is_some_and(|plan| plan.schedule.cycle_minutes >= SHORTEST_MEASURED_CYCLE),
            SnapshotPurpose::Backup(_)
            | SnapshotPurpose::Diverged
            | SnapshotPurpose::Labelled(_)
            | SnapshotPurpose::Deleted => true,
        };
        let candidates = self
            .points_in_pools()
            .filter(move |point| point.place.host == host)
            .filter(is_wanted);
        candidates.filter(move |point| self.facts(point).is_some_and(|facts| facts.bytes.is_none()))
    }

    /// The task that created a snapshot. Both have the same id.
    fn task_that_created(self, point: RecoveryPointId) -> Option<&'a Task> {
        self.inventory().task(TaskId::new(point.get()))
    }
}

impl Fold<'_> {
    pub(crate) fn apply_point_kept(&mut self, point: &RecoveryPoint, at: Timestamp) {
        let point = &self.inventory().with_reachability(point);
        self.state.point_changes.kept.push(KeptPoint {
            customer: point.profile.customer.clone(),
            server: point.server,
        });
        let snapshot_output = self
            .copies()
            .task_that_created(point.id)
            .and_then(|task| task.output_of(Step::Snapshot));
        let order = self.inventory().revision();
        let answered_sip = snapshot_output.is_some_and(Output::has_answered);
        let was_reached = snapshot_output == Some(&Output::Reached);
        let is_unseen = point.purpose == SnapshotPurpose::Diverged
            || self
                .copies()
                .task_that_created(point.id)
                .is_some_and(Task::is_failback);
        let is_outdated = matches!(point.purpose, SnapshotPurpose::Replica(_))
            && self.sites().taken_over_by(point.server).is_some();
        let is_running_or_just_ended = |task: &Task| {
            task.end
                .as_ref()
                .is_none_or(|(ended_at, _)| *ended_at == at)
        };
        let is_found_without_task = matches!(
            point.purpose,
            SnapshotPurpose::Backup(_) | SnapshotPurpose::Labelled(_)
        ) && !self
            .copies()
            .task_that_created(point.id)
            .is_some_and(is_running_or_just_ended);
        // An expired backup that its repository has kept returns to its old position in the list.
        let has_returned = is_found_without_task && self.copies().is_pruned_elsewhere(point);
        let is_later = |recovery_point: &RecoveryPoint| {
            has_returned
                && recovery_point.purpose == point.purpose
                && point.taken_at < recovery_point.taken_at
        };
        let next_newer = self
            .inventory()
            .points_of(point.server)
            .iter()
            .enumerate()
            .find(|(_, recovery_point)| is_later(recovery_point));
        let order = next_newer
            .and_then(|(_, recovery_point)| self.copies().facts(recovery_point))
            .map_or(order, |facts| facts.order);
        let position = next_newer.map(|(position, _)| position);
        let is_before_update = self
            .copies()
            .task_that_created(point.id)
            .is_some_and(|task| matches!(task.work, TaskKind::Update { .. }));
        let facts = RecoveryPointFacts {
            order,
            answered_sip,
            was_reached,
            is_unseen,
            is_outdated,
            is_found: is_found_without_task,
            is_before_update,
            ..RecoveryPointFacts::default()
        };
        let is_newer_than_disk = point.purpose == SnapshotPurpose::Diverged
            && self
                .inventory()
                .point(point.server, point.id, &point.place)
                .is_some_and(|listed_point| listed_point.purpose != point.purpose);
        let is_bypassed = self.inventory().has(Feature::NewerDataWins)
            && self
                .sites()
                .points_from_site(point.server)
                .any(|listed_point| {
                    listed_point.id == point.id && listed_point.purpose == point.purpose
                });
        let facts = self.state.facts.entry(point.id).or_insert(facts);
        facts.bypassed_at = facts.bypassed_at.or(is_bypassed.then_some(at));
        facts.is_newer_than_disk |= is_newer_than_disk;
        facts.is_unseen |= is_newer_than_disk;
        self.inventory_mut().list_point(point, position);
        if self.inventory().server(point.server).is_none()
            && matches!(
                point.purpose,
                SnapshotPurpose::Backup(_) | SnapshotPurpose::Diverged
            )
        {
            self.remember_foreign_server(point);
        }
        if let Some(server) = self.inventory_mut().server_mut(point.server) {
            server.history.had_replica |= matches!(point.purpose, SnapshotPurpose::Replica(_));
            server.history.had_backup |= matches!(point.purpose, SnapshotPurpose::Backup(_));
            if let SnapshotPurpose::Backup(dataset) = &point.purpose {
                server
                    .backup_tests
                    .entry(dataset.clone())
                    .or_insert(TestTimes {
                        since: at,
                        ..TestTimes::default()
                    });
            }
        }
    }

    pub(crate) fn apply_point_received(&mut self, received: &SitePointReceived) {
        self.sites_mut()
            .change_source_server(received.server, |server| server.expected = None);
        self.state.facts.entry(received.point).and_modify(|facts| {
            facts.arrival = Some((received.at, received.bytes));
            facts.answered_sip = received.answers_sip;
        });
    }

    pub(crate) fn apply_restore_test(&mut self, tested: &RecoveryPointTested, at: Timestamp) {
        let Some(facts) = self.state.facts.get_mut(&tested.point) else {
            return;
        };
        let is_first = facts
            .restore_test
            .replace(RestoreTestResult {
                at,
                problem: tested.problem.clone(),
            })
            .is_none();
        let run = self
            .copies()
            .task_that_created(tested.point)
            .and_then(Task::run);
        if is_first
            && tested.problem.is_some()
            && let Some((_, run)) = run.and_then(|run| self.run_mut(run))
        {
            run.tally.failed_restore_tests += 1;
        }
    }

    /// Removes a server's matching snapshots from the list, and the records that only they needed.
    pub(crate) fn forget_points(
        &mut self,
        server: ServerId,
        is_gone: impl Fn(&RecoveryPoint) -> bool,
    ) {
        if !self.inventory().has_points(server) {
            return;
        }
        for removed in self.inventory_mut().unlist_points(server, is_gone) {
            let remaining = self.inventory().points_of(server);
            if remaining.iter().all(|copy| copy.id != removed.id) {
                self.state.facts.remove(&removed.id);
            }
        }
        if !self.inventory().has_points(server) {
            self.state.deleted.remove(&server);
            self.state.point_changes.has_emptied_list = true;
        }
    }

    /// Returns the changes since the last call. It must be called after every event.
    pub(crate) fn take_point_changes(&mut self) -> PointChanges {
        std::mem::take(&mut self.state.point_changes)
    }

    pub(crate) fn apply_point_lost(&mut self, lost: &RecoveryPointLost) {
        self.forget_points(lost.subject.id, |point| {
            point.id == lost.point && point.place == lost.place
        });
    }

    pub(crate) fn apply_point_measured(&mut self, measured: &RecoveryPointMeasured) {
        self.state.facts.entry(measured.point).and_modify(|facts| {
            facts.bytes = Some(measured.bytes);
            facts.arrival = facts
                .arrival
                .map(|(at, bytes)| (at, bytes.min(measured.bytes)));
        });
    }
}

impl Rules<'_> {
    /// Records that snapshots are missing from a pool, and fails a task that needed one of them.
    pub(crate) fn record_lost_points(
        self,
        server: ServerId,
        pool: &str,
        ids: &[RecoveryPointId],
    ) -> Vec<Event> {
        let place = PoolRef {
            host: self.base.origin,
            pool: pool.to_owned(),
        };
        let is_in_pool = |point: &&RecoveryPoint| {
            point.place == place && self.copies().repository_of(point).is_none()
        };
        let points_in_pool = self.inventory().points_of(server).iter().filter(is_in_pool);
        let lost: Vec<&RecoveryPoint> = points_in_pool
            .filter(|point| ids.contains(&point.id))
            .take(MAX_LOST_POINTS_PER_ENTRY)
            .collect();
        let mut events = Vec::new();
        for point in lost.iter().copied() {
            let subject = self.copies().subject_of(point);
            let purpose = point.purpose.clone();
            let taken_at = point.taken_at;
            events.push(
                RecoveryPointLost {
                    subject,
                    point: point.id,
                    place: place.clone(),
                    purpose,
                    taken_at,
                }
                .into(),
            );
        }
        events.extend(self.keep_newer_copy(server, &lost));
        // End at most one task: each ending is computed from the state before this log entry, so
        // several could conflict.
        let lost_point_needed_by = |task: &Task| {
            let is_in_pool = if let TaskKind::Rollback { from, .. } = &task.work {
                *from == place && !task.is_replacing_volume()
            } else {
                task.work.target().unwrap_or(&task.at) == &place
                    && task.output_of(Step::MakeVolume).is_none()
            };
            lost.iter()
                .copied()
                .find(|point| is_in_pool && task.source_point() == Some(point.id))
        };
        if let Some((task, point)) = self
            .inventory()
            .open_tasks()
            .find_map(|task| Some((task, lost_point_needed_by(task)?)))
        {
            events.extend(self.base.end_task(
                task,
                TaskOutcome::Failed(self.lost_point_problem(point, ids)),
            ));
        }
        events
    }

    /// The error for a lost snapshot. It names the newest remaining one.
    fn lost_point_problem(self, point: &RecoveryPoint, lost: &[RecoveryPointId]) -> Problem {
        let newest_left = self.copies().points_in_same_series(point).find(|peer| !lost.contains(&peer.id)).map_or_else(
            || "it has no other one there".to_owned(),
            |newest_left| {
                let id = newest_left.id.to_string();
                let at = Calendar::UTC.describe(newest_left.taken_at);
                format!("the newest one left is {id:.8} of {at}: repeat the command, and choose it with --point or by its id")
            },
        );
        let host = self.base.host_name(point.place.host);
        let name = self.copies().subject_of(point).name;
        let id = point.id.to_string();
        Problem::new(
            ProblemCode::Missing,
            format!("host {host} has lost the point {id:.8} of {name}; {newest_left}"),
        )
    }

    pub(crate) fn record_point_size(
        self,
        server: ServerId,
        id: RecoveryPointId,
        bytes: u64,
    ) -> Option<Vec<Event>> {
        let is_on_reporter =
            |point: &&RecoveryPoint| point.id == id && point.place.host == self.base.origin;
        let facts = self.copies().facts(
            self.inventory()
                .points_of(server)
                .iter()
                .find(is_on_reporter)?,
        )?;
        facts
            .bytes
            .is_none()
            .then(|| vec![RecoveryPointMeasured { point: id, bytes }.into()])
    }
}
