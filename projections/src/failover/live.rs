//! The rules of a live move. The two hosts hand the machine over between themselves, so that it
//! stands still for no entry of the log. The log only learns from the target how that has ended.
//!
//! ```text
//! check ─ check hardware ─ ask ─ migrate ────── arrived ─> start ─ wait until it is reached
//!                 fails, is cancelled, │           ^                 │ is not
//!              or the target is silent v           │                 v
//!                                check arrival ────┘              stop at the target
//!                      not arrived, or │                             │
//!         the target's lease has ended v                             │
//!                                the source goes on <────────────────┘
//! ```

use engine_protocol::FailureSentence;
use log_format::event::{
    ComputeEvent, Condition, EngineKind, Event, Output, Privilege, Problem, ProblemCode,
    SnapshotPurpose, Step, TaskDeadlineSet, TaskOutcome, TaskPlanned, TaskStepDone,
};
use log_format::ids::{HostId, ServerId};

use super::{Failover, Rules};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, Server, Task};

/// The steps until the VM has arrived. With `checks_service`, the move checks whether phones reach
/// it.
fn steps_until_arrival(checks_service: bool) -> Vec<Step> {
    let mut steps = vec![Step::CheckTarget, Step::CheckHardware];
    if checks_service {
        steps.push(Step::CheckService);
    }
    steps.push(Step::Migrate);
    steps
}

/// The steps after the VM has arrived.
fn steps_after_arrival(keeps_volume: bool, checks_service: bool) -> Vec<Step> {
    let mut steps = Vec::from_iter(keeps_volume.then_some(Step::Detach));
    steps.push(Step::Start);
    if checks_service {
        steps.push(Step::AwaitService);
    }
    steps
}

impl Failover<'_> {
    /// Whether a live move may be undone without its target, once the lease there has ended.
    pub fn may_outwait_target(self, task: &Task) -> bool {
        task.step() == Some(Step::CheckArrival)
            && task
                .work
                .target()
                .is_some_and(|to| self.inventory().has_leases(to.host))
    }

    /// Whether a live move would leave the server without a recovery point. A move to the host with
    /// its recovery points leaves one on the former host. A live move takes no snapshot, so it
    /// needs an incremental base for that, which a server lacks after a change of its pool.
    fn loses_point_if_live(self, server: &Server, to: HostId) -> bool {
        let mut points_in_own_pool = self
            .inventory()
            .points_of(server.id)
            .iter()
            .filter(|point| point.place == server.place);
        !self.inventory().is_shared(&server.place)
            && self.inventory().replicas(server).any(|point| point.place.host == to)
            && !points_in_own_pool
                .any(|point| matches!(&point.purpose, SnapshotPurpose::Base(target) if target.host == to))
    }

    /// Whether a server is moved live by default. If its address would follow late or change, the
    /// calls would drop anyway.
    fn suits_live_move(self, server: &Server, to: HostId) -> bool {
        let last_move = self.inventory().last_move_of(server.id);
        self.networks().move_warnings(server).is_empty()
            && !self.loses_point_if_live(server, to)
            && !self.is_moved_by_hook(server)
            && !last_move.is_some_and(|task| {
                task.is_live() && matches!(task.end, Some((_, TaskOutcome::Failed(_))))
            })
    }
}

impl Rules<'_> {
    pub(crate) fn move_live(self, id: ServerId, to: HostId) -> Decided {
        let server = self.base.server(id, Privilege::ServerTakeover)?;
        let refuse = |why| {
            Refused::conflict(
                "cannot_move_live",
                RefusalText::advised(
                    format!("{} {why}", server.profile.name),
                    "move it without --live",
                ),
            )
        };
        if server.profile.engine != EngineKind::Qemu {
            return Err(refuse("is a container, which cannot move while it runs"));
        }
        if !server.is_on || !matches!(server.condition.0, Condition::Running(_)) {
            return Err(refuse("does not run"));
        }
        let mut events = self.move_server(id, Some(to))?;
        events.retain(
            |event| !matches!(event, Event::Compute(event) if matches!(**event, ComputeEvent::TaskPlanned(_))),
        );
        let checks_service = self.inventory().is_checked_around_move(server);
        let mut steps = steps_until_arrival(checks_service);
        steps.extend(steps_after_arrival(
            self.inventory().is_shared(&server.place),
            checks_service,
        ));
        events.push(
            TaskPlanned {
                task: self.base.new_task_id(),
                steps,
                cause: None,
            }
            .into(),
        );
        Ok(events)
    }

    /// Starts a move that is live if it can be, or else waits for a moment without a call.
    pub(crate) fn move_sparing_calls(self, server: &Server, to: HostId, seconds: u32) -> Decided {
        if self.failover().suits_live_move(server, to)
            && let Ok(mut events) = self.move_live(server.id, to)
        {
            events.push(
                TaskDeadlineSet {
                    task: self.base.new_task_id(),
                    seconds,
                }
                .into(),
            );
            return Ok(events);
        }
        Ok(self
            .base
            .with_wait_for_idle(self.move_server(server.id, Some(to))?, seconds))
    }

    /// Handles a target whose QEMU, processor or pool is incompatible with the VM.
    pub(crate) fn after_incompatible_target(self, task: &Task, problem: &Problem) -> Vec<Event> {
        // A move that was asked to be live has no deadline.
        if task.deadline.is_some() {
            let with_wait = |step: &Step| {
                (*step == Step::Stop)
                    .then_some(Step::AwaitIdle)
                    .into_iter()
                    .chain([*step])
            };
            let steps = self
                .inventory()
                .current_steps(&task.work, &task.at, task.server())
                .iter()
                .flat_map(with_wait)
                .collect();
            return vec![
                TaskPlanned {
                    task: task.id,
                    steps,
                    cause: None,
                }
                .into(),
            ];
        }
        let name = task.subject.as_ref().map_or("", |subject| &subject.name);
        let host = self.base.host_name(task.host());
        let detail = FailureSentence::NotLive.with(&[&name, &host, &problem]);
        self.base.end_task(
            task,
            TaskOutcome::Failed(Problem::new(problem.code, detail)),
        )
    }

    /// Handles a live move whose target does not answer, while the machine may run there.
    pub(crate) fn after_silent_target(self, task: &Task, problem: Problem) -> Option<Vec<Event>> {
        if task.step() == Some(Step::Migrate) {
            return Some(vec![plan_arrival_check(task, &[], problem)]);
        }
        let is_removed = self.base.hosts.is_active(task.host()).is_none();
        (is_removed && !self.failover().may_outwait_target(task))
            .then(|| self.base.end_task(task, TaskOutcome::Failed(problem)))
    }

    /// Cancels a live move while the VM may be running at the target. If it is, the move completes.
    pub(crate) fn cancel_live_move(self, task: &Task) -> Vec<Event> {
        if task.step() != Some(Step::Migrate) {
            return Vec::new();
        }
        let cancelled = TaskStepDone {
            task: task.id,
            step: Step::Migrate,
            output: Output::Cancelled(self.base.actor()),
        };
        let cause = Problem::new(ProblemCode::EngineFailed, "the task was cancelled");
        vec![
            cancelled.into(),
            plan_arrival_check(task, &[Step::Migrate], cause),
        ]
    }

    /// The outcome of a live move whose VM has not arrived; `None`: the task continues.
    pub(crate) fn outcome_without_arrival(self, task: &Task) -> Option<TaskOutcome> {
        task.output_of(Step::CheckArrival)?;
        if task.pause_millis_on_arrival().is_some() {
            return None;
        }
        if let Some(Output::Cancelled(by)) = task.output_of(Step::Migrate) {
            return Some(TaskOutcome::Cancelled(by.clone()));
        }
        let cause = task.cause.as_ref()?;
        let name = &task.subject.as_ref()?.name;
        let source = self.base.host_name(task.at.host);
        Some(TaskOutcome::Failed(Problem::new(
            cause.code,
            format!("the live move has failed, so {name} goes on at {source}: {cause}"),
        )))
    }
}

pub(crate) fn plan_arrival_check(task: &Task, also_done: &[Step], cause: Problem) -> Event {
    let done = task
        .done
        .iter()
        .map(|done| done.step)
        .chain(also_done.iter().copied());
    let checks_service = task.steps().contains(&Step::AwaitService);
    let steps = done
        .chain([Step::CheckArrival])
        .chain(steps_after_arrival(task.keeps_volume(), checks_service))
        .collect();
    TaskPlanned {
        task: task.id,
        steps,
        cause: Some(cause),
    }
    .into()
}
