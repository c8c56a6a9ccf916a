//! The rules for updates: a batch that runs a command in each server.
//!
//! ```text
//! no call ─ snapshot ─ test call ─ no call ─ command ─ check, trunks, phones, test call ─ done
//!                                               └─ fails ─┴─> the batch stops ─ no call ─ rollback
//! ```
//! A failed command that has changed nothing stops the batch too, but goes on to the check. Its
//! server is rolled back only if it fails that.

use std::time::Duration;

use log_format::event::{
    Actor, BatchAction, BatchAdvanced, BatchCancelled, BatchItem, BatchItemState, BatchWork,
    CommandRun, Event, Feature, GuestAccess, Output, Privilege, Problem, ProblemCode,
    RecoveryPoint, SnapshotPurpose, Step, TaskDeadlineSet, TaskKind, TaskOutcome, UpdateCommand,
    UpdateDefined,
};
use log_format::ids::{SecretId, ServerId};
use log_format::time::Timestamp;

use super::batches::final_item_state;
use super::{Rules, Tasks};
use crate::access::Rights;
use crate::common::Refused;
use crate::copies::MAX_SNAPSHOTS;
use crate::inventory::{Batch, Decided, Server, ServerPhase, Task, check_range};
use crate::servers::check_access;

/// How many servers are updated at once, unless a user sets another number.
pub const DEFAULT_AT_ONCE: u16 = 4;

/// The highest number of concurrent updates that a user may set.
pub const MAX_AT_ONCE: u16 = 16;

/// How long the command may take, unless a user sets another time.
pub const DEFAULT_TIMEOUT_SECONDS: u32 = 30 * 60;

/// The longest timeout that a user may set.
pub const MAX_TIMEOUT_SECONDS: u32 = 6 * 3_600;

/// How long the snapshot before an update is kept, and with it the command's output.
const SNAPSHOT_LASTS: Duration = Duration::from_secs(7 * 86_400);

impl<'a> Tasks<'a> {
    /// Whether all hosts support reporting that a failed command has changed nothing.
    pub fn knows_unchanged_updates(self) -> bool {
        self.inventory().has(Feature::UnchangedUpdates)
    }

    /// The command that a task runs.
    pub fn update_command_of(self, task: &Task) -> Option<&'a UpdateCommand> {
        let TaskKind::Update { batch, .. } = task.work else {
            return None;
        };
        self.inventory().batch(batch)?.update.as_ref()
    }

    /// The snapshot that an update has taken, while it is kept.
    pub fn snapshot_before(self, task: &Task) -> Option<&'a RecoveryPoint> {
        let is_labelled =
            |point: &&RecoveryPoint| matches!(point.purpose, SnapshotPurpose::Labelled(_));
        self.inventory()
            .points_of(task.server()?)
            .iter()
            .filter(is_labelled)
            .find(|point| point.id == task.point())
    }

    pub(super) fn awaits_stopped_server(self, task: &Task) -> bool {
        task.step() == Some(Step::AwaitService)
            && !task.target_owns_server()
            && task
                .server()
                .and_then(|id| self.inventory().server(id))
                .is_some_and(|server| !server.is_on)
    }

    /// When the cluster removes a snapshot automatically.
    pub fn expiry_of(self, point: &RecoveryPoint) -> Option<Timestamp> {
        let is_update_snapshot = matches!(point.purpose, SnapshotPurpose::Labelled(_))
            && self.copies().facts(point)?.is_before_update;
        is_update_snapshot.then(|| point.taken_at.after(SNAPSHOT_LASTS))
    }

    pub(super) fn expired_snapshots(
        self,
        now: Timestamp,
    ) -> impl Iterator<Item = &'a RecoveryPoint> {
        let points = self
            .inventory()
            .servers()
            .flat_map(move |server| self.inventory().points_of(server.id));
        points.filter(move |point| self.expiry_of(point).is_some_and(|at| at <= now))
    }

    /// The keys of the commands that may still run, and of the outputs that are still shown.
    pub(crate) fn keys_of_updates(self) -> impl Iterator<Item = SecretId> {
        let commands = self
            .inventory()
            .open_batches()
            .filter_map(|batch| Some(batch.update.as_ref()?.words.key));
        let tasks = self
            .inventory()
            .batches()
            .flat_map(|batch| batch.updated_by.values())
            .filter_map(move |id| self.inventory().task(*id));
        let with_visible_output = tasks.filter(move |task| self.snapshot_before(task).is_some());
        commands.chain(
            with_visible_output.filter_map(|task| Some(task.command_run()?.output.as_ref()?.key)),
        )
    }
}

/// Whether an ended update leaves its server in a state that has passed no check. If a user cancels
/// the wait after a command, the server is kept as it is.
fn needs_rollback(task: &Task, server: &Server) -> bool {
    task.may_have_updated()
        && match task.end.as_ref().map(|(_, ending)| ending) {
            None | Some(TaskOutcome::Completed) => false,
            Some(TaskOutcome::Failed(_)) => !task.has_done_no_harm(),
            Some(TaskOutcome::Cancelled(by)) => {
                (task.command_run().is_none() && task.cause.is_none())
                    || (*by == Actor::System && server.is_on)
                    || server.place != task.at
            }
        }
}

/// The failed state of a batch's item: the update's error, followed by what happened to the server.
fn failed_item_state(task: &Task, follow_up: &str) -> BatchItemState {
    let failure = task.end.as_ref().and_then(|(_, end)| {
        if let TaskOutcome::Failed(problem) = end {
            Some(problem)
        } else {
            None
        }
    });
    BatchItemState::Failed(match failure.or(task.cause.as_ref()) {
        Some(Problem { code, detail }) => {
            Problem::new(*code, format!("{detail:.250}; {follow_up}"))
        }
        None => Problem::new(
            ProblemCode::EngineFailed,
            format!("the update was interrupted; {follow_up}"),
        ),
    })
}

/// Why a command has failed; `None` if it has succeeded.
fn failure_of(run: &CommandRun) -> Option<String> {
    match run.exit_code {
        Some(0) => None,
        Some(code) => Some(format!("the command has ended with code {code}")),
        None => Some("the command has not ended in time".to_owned()),
    }
}

/// What follows for an item whose update has ended.
enum UpdateFollowUp {
    End(BatchItemState),
    Rollback(Vec<Event>),
}

impl Rules<'_> {
    pub(super) fn order_update(
        self,
        command: UpdateCommand,
        idle_seconds: u32,
        servers: Vec<ServerId>,
    ) -> Decided {
        check_range("at_once", command.at_once.into(), 1, MAX_AT_ONCE.into())?;
        check_range(
            "timeout_seconds",
            command.timeout_seconds,
            1,
            MAX_TIMEOUT_SECONDS,
        )?;
        let work = BatchWork {
            action: BatchAction::Update,
            to: None,
            idle_seconds: Some(idle_seconds),
        };
        let mut events = self.order_batch(work, servers)?;
        self.base.rights.require(Privilege::ServerEdit)?;
        check_access(&access_of(&command))?;
        events.push(
            UpdateDefined {
                batch: self.new_batch_id(),
                command,
            }
            .into(),
        );
        Ok(events)
    }

    pub(super) fn begin_update(self, id: ServerId, batch: &Batch) -> Decided {
        let server = self.base.server(id, Privilege::ServerEdit)?;
        let Some(command) = &batch.update else {
            return Ok(Vec::new());
        };
        let mut events = self
            .server_rules()
            .record_guest_access(id, access_of(command))?;
        self.base
            .refuse_if_busy(server, |task| task.run().is_none())?;
        let is_off = self.inventory().state_of(server) != ServerPhase::Running;
        if is_off || self.inventory().is_in_update(id) {
            let why = if is_off {
                "does not run"
            } else {
                "is in another update"
            };
            return Err(Refused::conflict(
                "vps_busy",
                format!("{} {why}, and was left as it is", server.profile.name),
            ));
        }
        self.base.require_active_host(server.place.host)?;
        self.copy_rules()
            .require_room_for_snapshot(server, MAX_SNAPSHOTS)?;
        self.customer_rules().require_quota_for_snapshot(server)?;
        let label = self
            .copy_rules()
            .label_for_replaced_data(server, "before-update-")?;
        let work = TaskKind::Update {
            batch: batch.order.batch,
            label,
        };
        events.extend(
            self.base
                .start_task(Some(server.subject()), server.place.clone(), work)?,
        );
        let seconds = batch.order.work.idle_seconds.unwrap_or(0);
        events.push(
            TaskDeadlineSet {
                task: self.base.new_task_id(),
                seconds,
            }
            .into(),
        );
        Ok(events)
    }

    /// Why an update ends after a wait. An update never cuts a call, so at the deadline its server
    /// is skipped.
    pub(super) fn reason_to_end_update(self, task: &Task, step: Step) -> Option<Problem> {
        if !matches!(task.work, TaskKind::Update { .. }) {
            return None;
        }
        let server = self.inventory().server(task.server()?)?;
        if step == Step::AwaitRollback {
            return task.cause.clone();
        }
        if task.has_done_no_harm() {
            let failure = failure_of(task.command_run()?)?;
            let name = &server.profile.name;
            let detail = format!("{failure}; it has changed nothing, so {name} runs on as it was");
            return Some(Problem::new(ProblemCode::EngineFailed, detail));
        }
        if !matches!(step, Step::AwaitIdle | Step::AwaitIdleAgain) {
            return None;
        }
        let output = task.output_of(step)?;
        let is_off = self.inventory().state_of(server) != ServerPhase::Running;
        let why = if *output == Output::Overdue {
            "had calls until the deadline"
        } else {
            is_off.then_some("does not run")?
        };
        Some(Problem::new(
            ProblemCode::Invalid,
            format!("{} {why}, and was left as it is", server.profile.name),
        ))
    }

    pub(super) fn after_failed_command(self, task: &Task, step: Step) -> Option<Vec<Event>> {
        if step != Step::RunCommand || task.has_changed_nothing() {
            return None;
        }
        let detail = failure_of(task.command_run()?)?;
        Some(
            self.copy_rules()
                .abandon_update(task, Problem::new(ProblemCode::EngineFailed, detail)),
        )
    }

    pub(super) fn cancel_command(self, task: &Task) -> Vec<Event> {
        self.copy_rules().abandon_update(
            task,
            Problem::new(
                ProblemCode::EngineFailed,
                "a person has cancelled the command",
            ),
        )
    }

    /// Stops a batch in which an update has failed, or else advances one of its items.
    pub(super) fn advance_update(self, batch: &Batch) -> Option<Vec<Event>> {
        batch.update.as_ref()?;
        let id = batch.order.batch;
        let by = &batch.order.by;
        let has_failed = |task: &Task| {
            let is_given_up = task
                .end
                .as_ref()
                .is_some_and(|(_, end)| *end != TaskOutcome::Completed);
            task.may_have_updated()
                && (task.cause.is_some() || is_given_up || task.has_changed_nothing())
        };
        let mut tasks = batch
            .running()
            .filter_map(|item| self.inventory().update_task_in(batch, item.server));
        if !batch.is_cancelled && tasks.any(has_failed) {
            return Some(vec![BatchCancelled { batch: id }.into()]);
        }
        // The rollback runs with the system's rights, since the author may have lost the right to
        // it.
        let follow_up_of = |item| {
            self.as_author_of(batch, Rights::all(), |rules| {
                rules.follow_up_of(batch, item)
            })
        };
        batch.running().find_map(|item| {
            let (mut events, item) = match follow_up_of(item)? {
                UpdateFollowUp::End(state) => (Vec::new(), BatchItem { state, ..*item }),
                UpdateFollowUp::Rollback(events) => (
                    events,
                    BatchItem {
                        task: Some(self.base.new_task_id()),
                        ..item.clone()
                    },
                ),
            };
            events.push(
                BatchAdvanced {
                    batch: id,
                    items: vec![item],
                    by: by.clone(),
                }
                .into(),
            );
            Some(events)
        })
    }

    /// What follows for an item; `None` while it has to wait.
    fn follow_up_of(self, batch: &Batch, item: &BatchItem) -> Option<UpdateFollowUp> {
        let Some((task, server)) = self
            .inventory()
            .update_task_in(batch, item.server)
            .zip(self.inventory().server(item.server))
        else {
            return Some(UpdateFollowUp::End(BatchItemState::Cancelled));
        };
        let name = &server.profile.name;
        let state = final_item_state(task)?;
        if let Some(rollback) = item
            .task
            .filter(|id| *id != task.id)
            .and_then(|id| self.inventory().task(id))
        {
            return self
                .describe_rollback_outcome(rollback, server)
                .map(|follow_up| UpdateFollowUp::End(failed_item_state(task, &follow_up)));
        }
        let is_needed = needs_rollback(task, server);
        #[cfg(bug = "failed_update_stays")]
        let is_needed = is_needed && !log_format::planted::is_on("failed_update_stays");
        if !is_needed {
            return Some(UpdateFollowUp::End(state));
        }
        // A takeover may be on its way, or the host may come back.
        self.base
            .refuse_if_busy(server, |task| task.run().is_none())
            .ok()?;
        self.base.require_active_host(server.place.host).ok()?;
        let follow_up = match self.tasks().snapshot_before(task) {
            Some(point)
                if point.place == server.place || self.inventory().is_shared(&server.place) =>
            {
                match self.server_rules().roll_back(point.id) {
                    Ok(events) => return Some(UpdateFollowUp::Rollback(events)),
                    Err(why) => format!("{name} could not be rolled back: {why}"),
                }
            }
            _ if server.place != task.at => {
                format!("{name} has been taken over, with a copy from before the update")
            }
            Some(_) | None => {
                format!("{name} could not be rolled back, since its snapshot is gone")
            }
        };
        Some(UpdateFollowUp::End(failed_item_state(task, &follow_up)))
    }

    /// Describes how a server's rollback has ended; `None` while it is still running.
    fn describe_rollback_outcome(self, rollback: &Task, server: &Server) -> Option<String> {
        let name = &server.profile.name;
        let label = rollback.label().unwrap_or_default();
        let ended = final_item_state(rollback)?;
        Some(if let BatchItemState::Failed(why) = ended {
            format!("{name} could not be rolled back: {why}")
        } else if ended != BatchItemState::Done {
            format!("the rollback of {name} was cancelled")
        } else if let BatchItemState::Failed(why) =
            self.outcome_of_power_change(server.id, server.is_on)?
        {
            format!("{name} was rolled back, but does not start: {why}")
        } else {
            format!("{name} was rolled back, and the snapshot {label} keeps its newer data")
        })
    }

    pub(super) fn remove_expired_snapshot(self) -> Option<Vec<Event>> {
        self.tasks()
            .expired_snapshots(self.base.now.clock)
            .find_map(|point| {
                let SnapshotPurpose::Labelled(label) = &point.purpose else {
                    return None;
                };
                (!self.inventory().is_in_update(point.server))
                    .then(|| self.copy_rules().remove_snapshot(point.server, label).ok())?
            })
    }
}

fn access_of(command: &UpdateCommand) -> GuestAccess {
    GuestAccess::Command {
        program: command.program.clone(),
        user: "root".to_owned(),
    }
}
