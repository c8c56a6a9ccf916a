//! The rules for snapshots that users take, and for rolling a server back in place.
//!
//! ```text
//! (send the point) ─ stop ─ snapshot ─ replace the volume ─ the host starts the server
//!                              │              │ fails
//! kept as before-rollback-… ───┴──────────────┴─> make the volume from that
//! ```
//!
//! A backup in a repository is not sent. It is looked up before the stop, and fetched into the new
//! volume.

use log_format::event::{
    Event, Feature, Leftover, LeftoverKind, Privilege, Problem, ProblemCode, RecoveryPoint,
    RecoveryPointKept, SnapshotPurpose, SnapshotRemoved, Step, TaskKind, TaskOutcome, TaskPlanned,
};
use log_format::ids::{RecoveryPointId, ServerId};

use crate::decide::compute::leftovers::{leftover_in, snapshot_leftover};
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::task::Task;
use crate::decide::compute::state::{Compute, Server};
use crate::decide::compute::values::check_name;
use crate::decide::{RefusalText, Refused};

/// The most snapshots that a user can take of one server.
pub(in crate::decide::compute) const MAX_SNAPSHOTS: usize = 50;
/// The most snapshots of one server, including those that rollbacks take of the replaced data.
const MAX_SNAPSHOTS_AFTER_ROLLBACK: usize = 64;

impl Compute {
    /// Finds a server's snapshot by its label.
    pub fn snapshot_by_label(&self, server: ServerId, label: &str) -> Option<&RecoveryPoint> {
        self.labelled_points(server)
            .find_map(|(point_label, point)| (point_label == label).then_some(point))
    }

    fn labelled_points(&self, server: ServerId) -> impl Iterator<Item = (&str, &RecoveryPoint)> {
        self.points_of(server).iter().filter_map(|point| {
            if let SnapshotPurpose::Labelled(label) = &point.purpose {
                Some((label.as_str(), point))
            } else {
                None
            }
        })
    }

    /// The labels of a server's snapshots, including those that open tasks are about to take.
    fn labels_of(&self, server: ServerId) -> Vec<&str> {
        let pending_labels = self
            .open_tasks()
            .filter(|task| task.server() == Some(server))
            .filter_map(Task::label);
        self.labelled_points(server)
            .map(|(label, _)| label)
            .chain(pending_labels)
            .collect()
    }
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn take_snapshot(&self, id: ServerId, label: String) -> Decided {
        let server = self.server(id, Privilege::ServerEdit)?;
        check_name("label", &label)?;
        if self.compute.labels_of(id).contains(&label.as_str()) {
            return Err(Refused::Exists("snapshot", label));
        }
        self.require_room_for_snapshot(server, MAX_SNAPSHOTS)?;
        self.require_quota_for_snapshot(server)?;
        self.refuse_if_busy(server, |task| {
            task.controls_start_and_stop() || task.has_own_epoch()
        })?;
        self.require_active_host(server.place.host)?;
        self.start_task(
            Some(server.subject()),
            server.place.clone(),
            TaskKind::Snapshot { label },
        )
    }

    pub(in crate::decide::compute) fn remove_snapshot(&self, id: ServerId, label: &str) -> Decided {
        let subject = self.server(id, Privilege::ServerEdit)?.subject();
        let point = self.compute.snapshot_by_label(id, label);
        let point = point.ok_or_else(|| Refused::NotFound("snapshot", label.to_owned()))?;
        if self.is_used_by_open_task(point) {
            return Err(Refused::InUse(label.to_owned(), "tasks at work"));
        }
        let removed = SnapshotRemoved {
            subject,
            point: point.id,
            label: label.to_owned(),
        };
        Ok([removed.into()]
            .into_iter()
            .chain(self.mark_for_removal(None, vec![snapshot_leftover(point)]))
            .collect())
    }

    pub(in crate::decide::compute) fn roll_back(&self, id: RecoveryPointId) -> Decided {
        let point = self.find_point(id)?;
        let server = self
            .server(point.server, Privilege::ServerEdit)
            .map_err(|refused| {
                let name = self.compute.subject_of(point).name;
                let detail = format!(
                    "{name} was deleted, so there is nothing to replace; restore it as a new server"
                );
                if self.compute.server(point.server).is_none() {
                    Refused::conflict("vps_deleted", detail)
                } else {
                    refused
                }
            })?;
        let is_in_repository = self.compute.repository_of(point).is_some();
        if is_in_repository && !self.compute.has(Feature::RetentionByTime) {
            let detail =
                "a backup in a repository replaces data only once all hosts are upgraded; restore it \
                          as a new server"
                    .to_owned();
            return Err(Refused::conflict("in_repository", detail));
        }
        // The server's own pool may still hold the same snapshot as the base of its next copy.
        let nearest = self
            .compute
            .point(server.id, id, &server.place)
            .unwrap_or(point);
        let from = if is_in_repository {
            &server.place
        } else {
            &nearest.place
        };
        self.require_active_host(server.place.host)?;
        self.require_active_host(from.host)?;
        let label = self.label_for_replaced_data(server, "before-rollback-")?;
        self.require_quota_for_snapshot(server)?;
        let mut events = self.end_tasks_or_refuse(server, |task| task.run().is_some())?;
        let work = TaskKind::Rollback {
            point: id,
            from: from.clone(),
            label,
        };
        events.extend(self.start_task(Some(server.subject()), server.place.clone(), work)?);
        Ok(events)
    }

    /// The label for the snapshot that keeps the data which a task replaces: `prefix` and a number.
    pub(in crate::decide::compute) fn label_for_replaced_data(
        &self,
        server: &Server,
        prefix: &str,
    ) -> Result<String, Refused> {
        self.require_room_for_snapshot(server, MAX_SNAPSHOTS_AFTER_ROLLBACK)?;
        let labels = self.compute.labels_of(server.id);
        let used_numbers = labels
            .iter()
            .filter_map(|label| label.strip_prefix(prefix)?.parse::<u32>().ok());
        let label = format!("{prefix}{}", u64::from(used_numbers.max().unwrap_or(0)) + 1);
        if labels.contains(&label.as_str()) {
            Err(Refused::Exists("snapshot", label))
        } else {
            Ok(label)
        }
    }

    pub(in crate::decide::compute) fn require_room_for_snapshot(
        &self,
        server: &Server,
        limit: usize,
    ) -> Result<(), Refused> {
        let count = self.compute.labels_of(server.id).len();
        let name = &server.profile.name;
        let detail = RefusalText::advised(
            format!("{name} has {count} snapshots"),
            format!("remove one with `palisade server snapshot {name} LABEL --remove`"),
        );
        if count < limit {
            Ok(())
        } else {
            Err(Refused::conflict("too_many_snapshots", detail))
        }
    }

    /// Records the snapshot that this step has taken, if the task has a label for it. That way a
    /// rollback has the old data in the log before it replaces the volume.
    pub(in crate::decide::compute) fn keep_labelled_snapshot(
        &self,
        task: &Task,
        finished_step: Step,
    ) -> Option<Event> {
        let server = self.compute.server(task.server()?)?;
        let label = task.label()?;
        let id =
            matches!(finished_step, Step::Snapshot | Step::LastSnapshot).then(|| task.point())?;
        let place = task.at.clone();
        let purpose = SnapshotPurpose::Labelled(label.to_owned());
        let taken_at = self.to_clock_time(self.now.log);
        let profile = server.profile.clone();
        Some(
            RecoveryPointKept {
                point: RecoveryPoint {
                    server: server.id,
                    id,
                    place,
                    purpose,
                    taken_at,
                    profile,
                },
            }
            .into(),
        )
    }

    /// Changes the steps of a rollback whose step has failed permanently; `None`: the rollback
    /// ends.
    pub(in crate::decide::compute) fn replan_rollback(
        &self,
        task: &Task,
        problem: &Problem,
    ) -> Option<Event> {
        let done = task.done.iter().map(|done| done.step);
        if !matches!(task.work, TaskKind::Rollback { .. }) {
            return None;
        }
        let step = task.step()?;
        let (last_step, cause) = match (step, problem.code) {
            // The server has no volume, for example after a failed rollback, so nothing is
            // replaced.
            (Step::LastSnapshot, ProblemCode::Missing) => (Step::ReplaceVolume, None),
            (Step::ReplaceVolume, _) if task.result_of(Step::LastSnapshot).is_some() => {
                (Step::RecoverVolume, Some(problem.clone()))
            }
            _ => return None,
        };
        Some(
            TaskPlanned {
                task: task.id,
                steps: done.chain([last_step]).collect(),
                cause,
            }
            .into(),
        )
    }
}

/// The outcome of a rollback that has failed and tried to restore the old volume. `recovery` is the
/// result of that attempt.
pub(in crate::decide::compute) fn failed_rollback_outcome(
    task: &Task,
    recovery: Result<(), &Problem>,
) -> Option<TaskOutcome> {
    let name = &task.subject.as_ref()?.name;
    let label = task.label()?;
    if !task.steps().contains(&Step::RecoverVolume) {
        return None;
    }
    let cause = task.cause.as_ref()?;
    let detail = match recovery {
        Ok(()) => {
            format!("{name} goes on with the data that it had, since the rollback failed: {cause}")
        }
        Err(problem) => format!(
            "the rollback failed, and {name} may have no data now; if it does not start, fix the cause and \
             run `palisade server rollback {name} {label}`. The cause: {problem}"
        ),
    };
    Some(TaskOutcome::Failed(Problem::new(cause.code, detail)))
}

/// The snapshots to remove from the server's pool when a snapshot task or a rollback ends: one that
/// the log has not recorded, and a temporary copy of the point that was rolled back to.
pub(in crate::decide::compute) fn temporary_snapshots_of(task: &Task) -> Vec<Leftover> {
    let is_kept = task
        .result_of(Step::Snapshot)
        .or(task.result_of(Step::LastSnapshot))
        .is_some();
    let sent_point = if task.steps().contains(&Step::Send) {
        task.source_point()
    } else {
        None
    };
    let points = (!is_kept)
        .then(|| task.point())
        .into_iter()
        .chain(sent_point);
    points
        .filter_map(|point| {
            Some(leftover_in(
                &task.at,
                task.server()?,
                LeftoverKind::Snapshot(point),
            ))
        })
        .collect()
}
