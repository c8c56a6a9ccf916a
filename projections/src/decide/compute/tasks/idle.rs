//! The rules for work that waits for a moment at which its server has no call.

use std::time::Duration;

use log_format::event::{
    ComputeEvent, Event, Feature, Output, PoolRef, Privilege, Step, TaskDeadlineSet, TaskKind,
    TaskPlanned,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use crate::decide::compute::command::IdleWork;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::task::Task;
use crate::decide::compute::state::{Compute, ServerPhase};
use crate::decide::compute::values::{check_range, checked_grace};

/// How long work waits for a moment without a call, unless a user sets another time.
pub const DEFAULT_DEADLINE_SECONDS: u32 = 30 * 60;
/// The longest wait that a user may set.
pub const MAX_DEADLINE_SECONDS: u32 = 86_400;

impl Compute {
    pub(in crate::decide::compute) fn apply_deadline(
        &mut self,
        set: &TaskDeadlineSet,
        at: Timestamp,
    ) {
        let deadline = at.after(Duration::from_secs(set.seconds.into()));
        self.tasks
            .entry(set.task)
            .and_modify(|task| task.deadline = Some(deadline));
    }
}

impl Task {
    pub(in crate::decide::compute) fn is_move_awaiting_idle(&self) -> bool {
        matches!(self.work, TaskKind::Move { .. }) && self.awaits_idle()
    }
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn start_when_idle(
        &self,
        id: ServerId,
        work: IdleWork,
        seconds: u32,
    ) -> Decided {
        check_range("deadline_seconds", seconds, 0, MAX_DEADLINE_SECONDS)?;
        let events = match work {
            IdleWork::Move(to) => {
                let server = self.server(id, Privilege::ServerTakeover)?;
                self.refuse_if_busy(server, Task::is_move_awaiting_idle)?;
                let former = server.former_place.as_ref().map(|place| place.host);
                match to.or(former) {
                    Some(to) if self.compute.has(Feature::CallsSpared) => {
                        return self.move_sparing_calls(server, to, seconds);
                    }
                    Some(_) | None => self.move_server(id, to)?,
                }
            }
            IdleWork::Stop(grace) => self.start_stop_task(id, grace)?,
            IdleWork::Restart => {
                self.refuse_if_busy(
                    self.server(id, Privilege::ServerOperate)?,
                    Task::awaits_idle,
                )?;
                self.restart(id)?
            }
        };
        Ok(self.with_wait_for_idle(events, seconds))
    }

    /// Moves a server to a pool, and with `seconds` at a moment without a call.
    pub(in crate::decide::compute) fn move_to_pool(
        &self,
        id: ServerId,
        to: &PoolRef,
        seconds: Option<u32>,
    ) -> Decided {
        check_range(
            "deadline_seconds",
            seconds.unwrap_or(0),
            0,
            MAX_DEADLINE_SECONDS,
        )?;
        if seconds.is_some() {
            self.refuse_if_busy(
                self.server(id, Privilege::ServerTakeover)?,
                Task::is_move_awaiting_idle,
            )?;
        }
        let events = self.start_move_to_pool(id, to)?;
        Ok(if let Some(seconds) = seconds {
            self.with_wait_for_idle(events, seconds)
        } else {
            events
        })
    }

    fn start_stop_task(&self, id: ServerId, grace: Option<u32>) -> Decided {
        let server = self.server(id, Privilege::ServerOperate)?;
        if self.compute.state_of(server) != ServerPhase::Running {
            return self.set_power(id, false, grace);
        }
        let grace_seconds = grace.map_or(Ok(server.profile.grace_seconds), checked_grace)?;
        self.refuse_if_busy(server, |task| task.has_own_epoch() || task.awaits_idle())?;
        self.require_active_host(server.place.host)?;
        self.start_task(
            Some(server.subject()),
            server.place.clone(),
            TaskKind::Stop { grace_seconds },
        )
    }

    /// Makes the task that these events start wait up to `seconds` for a moment without a call
    /// before it stops the server.
    pub(super) fn with_wait_for_idle(&self, mut events: Vec<Event>, seconds: u32) -> Vec<Event> {
        let task = self.new_task_id();
        let as_compute_event = |event: &Event| {
            if let Event::Compute(event) = event {
                Some((**event).clone())
            } else {
                None
            }
        };
        let steps = events
            .iter()
            .filter_map(as_compute_event)
            .find_map(|event| {
                let ComputeEvent::TaskStarted(started) = event else {
                    return None;
                };
                Some(self.compute.current_steps(
                    &started.work,
                    &started.at,
                    started.subject.map(|subject| subject.id),
                ))
            });
        let Some(mut steps) = steps else {
            return events;
        };
        if let Some(stop) = steps.iter().position(|step| *step == Step::Stop) {
            steps.insert(stop, Step::AwaitIdle);
            events.retain(|event| {
                !matches!(as_compute_event(event), Some(ComputeEvent::TaskPlanned(_)))
            });
            events.push(
                TaskPlanned {
                    task,
                    steps,
                    cause: None,
                }
                .into(),
            );
        }
        events.push(TaskDeadlineSet { task, seconds }.into());
        events
    }

    /// Continues a task whose deadline has passed while its server still has calls.
    pub(super) fn end_overdue_wait(&self, task: &Task) -> Option<Vec<Event>> {
        if self.compute.waits_for_failover(task) {
            return None;
        }
        let is_overdue = task.awaits_idle()
            && task
                .deadline
                .is_some_and(|deadline| deadline <= self.now.log);
        #[cfg(bug = "idle_not_awaited")]
        let is_overdue =
            is_overdue || (task.awaits_idle() && log_format::planted::is_on("idle_not_awaited"));
        let may_have_calls = task
            .server()
            .and_then(|id| self.compute.server(id))
            .is_some_and(|server| server.is_on);
        let output = if may_have_calls {
            Output::Overdue
        } else {
            Output::Done
        };
        if !is_overdue {
            return None;
        }
        task.step()
            .map(|step| self.step_done_events(task, step, output))
    }
}
