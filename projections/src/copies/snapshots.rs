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
    Event, Leftover, LeftoverKind, Privilege, Problem, ProblemCode, RecoveryPoint,
    RecoveryPointKept, SnapshotPurpose, SnapshotRemoved, Step, TaskDeadlineSet, TaskKind,
    TaskOutcome, TaskPlanned,
};
use log_format::ids::ServerId;

use super::{Copies, Rules};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, Server, Task, leftover_in, snapshot_leftover};

/// The most snapshots that a user can take of one server.
pub(crate) const MAX_SNAPSHOTS: usize = 50;

/// The most snapshots of one server, including those that rollbacks take of the replaced data.
const MAX_SNAPSHOTS_AFTER_ROLLBACK: usize = 64;

/// How long a rollback waits for calls to end: the first value after a failed command, the second
/// if the server is out of service.
const ROLLBACK_WAIT_SECONDS: (u32, u32) = (30 * 60, 60);

impl<'a> Copies<'a> {
    /// Finds a server's snapshot by its label.
    pub fn snapshot_by_label(self, server: ServerId, label: &str) -> Option<&'a RecoveryPoint> {
        self.labelled_points(server)
            .find_map(|(point_label, point)| (point_label == label).then_some(point))
    }

    fn labelled_points(
        self,
        server: ServerId,
    ) -> impl Iterator<Item = (&'a str, &'a RecoveryPoint)> {
        self.inventory()
            .points_of(server)
            .iter()
            .filter_map(|point| {
                if let SnapshotPurpose::Labelled(label) = &point.purpose {
                    Some((label.as_str(), point))
                } else {
                    None
                }
            })
    }

    /// The labels of a server's snapshots, including those that open tasks are about to take.
    pub(crate) fn labels_of(self, server: ServerId) -> Vec<&'a str> {
        let pending_labels = self
            .inventory()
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
    pub(crate) fn remove_snapshot(self, id: ServerId, label: &str) -> Decided {
        let subject = self.base.server(id, Privilege::ServerEdit)?.subject();
        let point = self.copies().snapshot_by_label(id, label);
        let point = point.ok_or_else(|| Refused::NotFound("snapshot", label.to_owned()))?;
        if self.base.is_used_by_open_task(point) {
            return Err(Refused::InUse(label.to_owned(), "tasks at work"));
        }
        let removed = SnapshotRemoved {
            subject,
            point: point.id,
            label: label.to_owned(),
        };
        Ok([removed.into()]
            .into_iter()
            .chain(
                self.base
                    .mark_for_removal(None, vec![snapshot_leftover(point)]),
            )
            .collect())
    }

    /// The label for the snapshot that keeps the data which a task replaces: `prefix` and a number.
    pub(crate) fn label_for_replaced_data(
        self,
        server: &Server,
        prefix: &str,
    ) -> Result<String, Refused> {
        self.require_room_for_snapshot(server, MAX_SNAPSHOTS_AFTER_ROLLBACK)?;
        let labels = self.copies().labels_of(server.id);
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

    pub(crate) fn require_room_for_snapshot(
        self,
        server: &Server,
        limit: usize,
    ) -> Result<(), Refused> {
        let count = self.copies().labels_of(server.id).len();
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
    pub(crate) fn keep_labelled_snapshot(self, task: &Task, finished_step: Step) -> Option<Event> {
        let server = self.inventory().server(task.server()?)?;
        let label = task.label()?;
        let id =
            matches!(finished_step, Step::Snapshot | Step::LastSnapshot).then(|| task.point())?;
        let place = task.at.clone();
        let purpose = SnapshotPurpose::Labelled(label.to_owned());
        let taken_at = self.base.to_clock_time(self.base.now.log);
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
    pub(crate) fn replan_rollback(self, task: &Task, problem: &Problem) -> Option<Event> {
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

    /// Lets a failed update wait for the end of its server's calls. Its batch then rolls it back.
    pub(crate) fn abandon_update(self, task: &Task, cause: Problem) -> Vec<Event> {
        let has_succeeded = task
            .command_run()
            .is_some_and(|run| run.exit_code == Some(0));
        let has_failed_check = has_succeeded || task.has_changed_nothing();
        let seconds = if has_failed_check {
            ROLLBACK_WAIT_SECONDS.1
        } else {
            ROLLBACK_WAIT_SECONDS.0
        };
        let steps = task
            .done
            .iter()
            .map(|done| done.step)
            .chain([Step::AwaitRollback])
            .collect();
        vec![
            TaskPlanned {
                task: task.id,
                steps,
                cause: Some(cause),
            }
            .into(),
            TaskDeadlineSet {
                task: task.id,
                seconds,
            }
            .into(),
        ]
    }
}

/// The outcome of a rollback that has failed and tried to restore the old volume. `recovery` is the
/// result of that attempt.
pub(crate) fn failed_rollback_outcome(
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
pub(crate) fn temporary_snapshots_of(task: &Task) -> Vec<Leftover> {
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
