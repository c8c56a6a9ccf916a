//! The decisions between the steps of moving a server to another host.
//!
//! ```text
//! check ─ copy twice ─ check ─ ask ─ stop ─ copy ─ volume ─ start ─ wait until it is reached
//! └─ the server runs at its source ─┘                 │       │ fails   │ is not
//!                                   the target owns it┘       v         v
//!                    the source owns it again <──────────── stop at the target
//! ```

use log_format::event::{
    Actor, Event, FailoverMode, Feature, Leftover, LeftoverKind, Output, PoolRef, Problem,
    ProblemCode, RecoveryPoint, RecoveryPointKept, ServerMoved, SnapshotPurpose, Step, TaskKind,
    TaskOutcome, TaskPlanned,
};
use log_format::ids::RecoveryPointId;
use log_format::time::Timestamp;

use super::{Failover, Fold, Rules};
use crate::inventory::{Server, Task, is_transient, leftover_in, snapshot_leftover};

pub(crate) fn server_moved_event(server: &Server, to: &PoolRef) -> Event {
    ServerMoved {
        subject: server.subject(),
        to: to.clone(),
        mac_held_by: None,
    }
    .into()
}

impl<'a> Failover<'a> {
    /// Whether a hook has to move one of the server's addresses to its new host.
    pub fn is_moved_by_hook(self, server: &Server) -> bool {
        self.networks()
            .networks_of(&server.profile)
            .any(|network| self.networks().routing_of(network).on_move.is_some())
    }

    /// Whether a move goes from one host's own pool to another's.
    fn is_between_local_pools(self, task: &Task) -> bool {
        !task.stays_on_host()
            && !task
                .work
                .target()
                .into_iter()
                .chain([&task.at])
                .any(|pool| self.inventory().is_shared(pool))
    }

    /// The purpose of the recovery point that a move leaves on the former host. It is taken from
    /// the points on the new host, which are useless once the server runs there.
    pub(super) fn purpose_at_former_host(self, task: &Task) -> Option<&'a SnapshotPurpose> {
        #[cfg(bug = "move_leaves_no_point")]
        if log_format::planted::is_on("move_leaves_no_point") {
            return None;
        }
        if !matches!(task.work, TaskKind::Move { .. }) && !task.has_sent_last_changes() {
            return None;
        }
        let to = task.work.target()?;
        if !self.is_between_local_pools(task) {
            return None;
        }
        let server = self.inventory().server(task.server()?)?;
        let points_on_target = self
            .inventory()
            .points_of(server.id)
            .iter()
            .filter(|point| point.place.host == to.host);
        let replica_purposes = points_on_target.filter_map(|point| {
            let SnapshotPurpose::Replica(name) = &point.purpose else {
                return None;
            };
            Some((
                &point.purpose,
                self.copies().plan(name)?.failover_of(server) == FailoverMode::Automatic,
            ))
        });
        let (purpose, _) = replica_purposes.max_by_key(|(_, is_automatic)| *is_automatic)?;
        (self.inventory().has(Feature::PointAfterMove)
            && !self.inventory().is_removed(task.at.host))
        .then_some(purpose)
    }

    /// Whether no takeover, failover or drain is known to have brought a server to its host. Old
    /// tasks are forgotten, so a server that has stayed for long counts as moved on purpose.
    pub fn was_moved_on_purpose(self, server: &Server) -> bool {
        let drain = server
            .former_place
            .as_ref()
            .and_then(|former| self.inventory().drain_of(former.host));
        if drain.is_some_and(|drain| drain.moved.contains_key(&server.id)) {
            return false;
        }
        let moves = self.inventory().tasks().filter(|task| {
            task.server() == Some(server.id)
                && task.changes_host()
                && matches!(task.end, Some((_, TaskOutcome::Completed)))
        });
        match moves.max_by_key(|task| task.started_at) {
            Some(task) => matches!(task.work, TaskKind::Move { .. }) && task.by != Actor::System,
            None => server.failovers.is_empty(),
        }
    }
}

impl Fold<'_> {
    pub(crate) fn apply_server_moved(
        &mut self,
        ServerMoved {
            subject,
            to,
            mac_held_by,
        }: &ServerMoved,
        at: Timestamp,
    ) {
        self.record_move_in_drains(subject.id, to.host);
        self.copies_mut().move_image(subject.id, to);
        self.networks_mut().move_fence(subject.id, to.host, at);
        self.copies_mut().set_new_host(subject.id, to, at);
        // Only a takeover sets `mac_held_by`, and its task has just ended, so it is the last ended
        // task.
        if mac_held_by.is_some()
            && let Some(task) = self.inventory_mut().last_ended_task_mut()
        {
            task.mac_held_by.clone_from(mac_held_by);
        }
    }
}

impl Rules<'_> {
    /// The events that follow a completed step of a move that is not finished yet.
    pub(crate) fn events_after_move_step(self, task: &Task, done: Step) -> Vec<Event> {
        let (TaskKind::Move { to }, Some(server)) = (
            &task.work,
            task.server().and_then(|id| self.inventory().server(id)),
        ) else {
            return Vec::new();
        };
        if done == Step::SecondSend {
            // Drop the first snapshot early: each snapshot of a VM takes as much space as its disk.
            let first_snapshots = [&task.at, to]
                .map(|place| leftover_in(place, server.id, LeftoverKind::Snapshot(task.point())));
            return self
                .base
                .mark_for_removal(Some(task.id), first_snapshots.into());
        }
        // The target must own the server before starting it, or it would get no lease to run it.
        Vec::from_iter(
            (!matches!(done, Step::StopAtTarget | Step::Detach | Step::Start)
                && task.target_owns_server())
            .then(|| server_moved_event(server, to)),
        )
    }

    /// The reason to roll a move back although the step `done` succeeded, if there is one.
    pub(crate) fn reason_to_undo_move(self, task: &Task, done: Step) -> Option<Problem> {
        let server = self.inventory().server(task.server()?)?;
        let to = self.base.host_name(task.work.target()?.host);
        let name = &server.profile.name;
        let source = self.base.host_name(task.at.host);
        match (done, task.output_of(done)?, &task.cause) {
            (Step::SecondSend, Output::Sent(sent), _) if sent.base.is_none() && server.is_on => {
                let why = sent
                    .fallback
                    .as_deref()
                    .unwrap_or("the two pools have no snapshot in common");
                let detail = format!(
                    "{to} took no incremental copy, so {name} would stand still for a full one. It runs on \
                     at {source}; to move it anyway, stop it first. The cause: {why}"
                );
                Some(Problem::new(ProblemCode::EngineFailed, detail))
            }
            // The server did not serve at the target. What it has written there is kept as a
            // snapshot.
            (Step::StopAtTarget, _, Some(cause))
                if task.output_of(Step::Start).is_some()
                    && self.base.silent_since(task.at.host).is_none() =>
            {
                let detail =
                    format!("{name} is not reached on {to}, so it goes on at {source}: {cause}");
                Some(Problem::new(cause.code, detail))
            }
            // A server that has run on the target may have written data there, so it stays there.
            (Step::StopAtTarget, Output::Done, Some(cause))
                if self.base.silent_since(task.at.host).is_none() =>
            {
                let detail =
                    format!("{name} does not start on {to}, so it goes on at {source}: {cause}");
                Some(Problem::new(cause.code, detail))
            }
            _ => None,
        }
    }

    /// Handles a step that failed permanently after the target became the server's owner. The move
    /// rolls back only if the engine itself refused the start, or the server is unreachable. After
    /// any other failure the target may be unable to stop it, and it would run twice.
    pub(crate) fn after_failed_start(self, task: &Task, problem: Problem) -> Vec<Event> {
        let may_turn_back = (task.step() == Some(Step::Start) && !task.is_live())
            || (task.step() == Some(Step::AwaitService)
                && self.base.silent_since(task.at.host).is_none());
        if !may_turn_back || is_transient(problem.code) {
            return self.base.end_task(task, TaskOutcome::Completed);
        }
        let steps = task
            .done
            .iter()
            .map(|done| done.step)
            .chain([Step::StopAtTarget])
            .collect();
        vec![
            TaskPlanned {
                task: task.id,
                steps,
                cause: Some(problem),
            }
            .into(),
        ]
    }

    /// Adds what follows from a completed move, or from a takeover that has sent the last changes.
    pub(crate) fn complete_move(
        self,
        task: &Task,
        server: &Server,
        to: &PoolRef,
        events: &mut Vec<Event>,
        leftovers: &mut Vec<Leftover>,
    ) {
        if !task.target_owns_server() {
            events.push(server_moved_event(server, to));
        }
        leftovers.push(leftover_in(
            &task.at,
            server.id,
            self.leftover_at_source(task),
        ));
        if task.keeps_volume() {
            return;
        }
        // The former host keeps only the base snapshots that it shares with the new host.
        let is_spent = |point: &&RecoveryPoint| {
            matches!(&point.purpose, SnapshotPurpose::Base(target)
                if target != to || self.inventory().is_shared(&task.at))
        };
        let points_at_source = self
            .inventory()
            .points_of(server.id)
            .iter()
            .filter(|point| point.place == task.at);
        leftovers.extend(points_at_source.filter(is_spent).map(snapshot_leftover));
        for point in self.points_left_by_move(task, server, to) {
            leftovers.retain(|leftover| *leftover != snapshot_leftover(&point));
            events.push(RecoveryPointKept { point }.into());
        }
    }

    /// The recovery point that a move leaves on the former host, and its base on the new one. A
    /// live move takes no snapshot, so there the newest base becomes the recovery point.
    fn points_left_by_move(self, task: &Task, server: &Server, to: &PoolRef) -> Vec<RecoveryPoint> {
        let Some(purpose) = self.failover().purpose_at_former_host(task).cloned() else {
            return Vec::new();
        };
        let points = self.inventory().points_of(server.id);
        let Some(last_snapshot) = task.result_of(Step::LastSnapshot) else {
            let is_base = |point: &&RecoveryPoint| {
                point.place == task.at && point.purpose == SnapshotPurpose::Base(to.clone())
            };
            return Vec::from_iter(points.iter().rfind(is_base).map(|base| RecoveryPoint {
                purpose,
                ..base.clone()
            }));
        };
        let stopped_at = self
            .sites()
            .taken_over_by(server.id)
            .map_or(last_snapshot.at, |away| away.since);
        let id = task.last_snapshot_id();
        let taken_at = self.base.to_clock_time(stopped_at);
        let profile = server.profile.clone();
        let point = RecoveryPoint {
            server: server.id,
            id,
            place: task.at.clone(),
            purpose,
            taken_at,
            profile,
        };
        let base = RecoveryPoint {
            place: to.clone(),
            purpose: SnapshotPurpose::Base(task.at.clone()),
            ..point.clone()
        };
        vec![point, base]
    }

    /// The data that a completed move leaves on its source host. Until the target has confirmed the
    /// start, the source's volume may be the only one that works, so it stays as a snapshot.
    fn leftover_at_source(self, task: &Task) -> LeftoverKind {
        if let Some(remains) = task.leftover_without_data() {
            remains
        } else if task.target_owns_server()
            && !task.is_live()
            && task.output_of(Step::Start).is_none()
        {
            LeftoverKind::Diverged(
                task.epoch,
                RecoveryPointId::new(self.base.unique_bytes(b"left behind")),
            )
        } else {
            LeftoverKind::Volume(task.epoch)
        }
    }

    /// Adds the names of host and server to a problem found by a check of the target host.
    pub(crate) fn explain_target_problem(self, task: &Task, problem: Problem) -> Problem {
        let is_check = matches!(task.step(), Some(Step::CheckTarget | Step::RecheckTarget));
        if !is_check {
            return problem;
        }
        let Some(subject) = &task.subject else {
            return problem;
        };
        let host = self.base.host_name(task.host());
        let name = &subject.name;
        let verb = if task.repository.is_some() {
            "restore"
        } else {
            "run"
        };
        Problem::new(
            problem.code,
            format!("host {host} cannot {verb} {name}, so nothing was stopped: {problem}"),
        )
    }
}
