//! The rules for work that waits for a moment at which its server has no call.

use log_format::event::{Event, Feature, Output, PoolRef, Privilege, TaskKind};
use log_format::ids::ServerId;

use super::Rules;
use super::command::IdleWork;
use crate::inventory::{
    Decided, MAX_DEADLINE_SECONDS, ServerPhase, Task, check_range, checked_grace,
};

/// How long work waits for a moment without a call, unless a user sets another time.
pub const DEFAULT_DEADLINE_SECONDS: u32 = 30 * 60;

impl Rules<'_> {
    pub(crate) fn start_when_idle(self, id: ServerId, work: IdleWork, seconds: u32) -> Decided {
        check_range("deadline_seconds", seconds, 0, MAX_DEADLINE_SECONDS)?;
        let events = match work {
            IdleWork::Move(to) => {
                let server = self.base.server(id, Privilege::ServerTakeover)?;
                self.base
                    .refuse_if_busy(server, Task::is_move_awaiting_idle)?;
                let former = server.former_place.as_ref().map(|place| place.host);
                match to.or(former) {
                    Some(to) if self.inventory().has(Feature::CallsSpared) => {
                        return self
                            .failover_rules()
                            .move_sparing_calls(server, to, seconds);
                    }
                    Some(_) | None => self.failover_rules().move_server(id, to)?,
                }
            }
            IdleWork::Stop(grace) => self.start_stop_task(id, grace)?,
            IdleWork::Restart => {
                self.base.refuse_if_busy(
                    self.base.server(id, Privilege::ServerOperate)?,
                    Task::awaits_idle,
                )?;
                self.server_rules().restart(id)?
            }
        };
        Ok(self.base.with_wait_for_idle(events, seconds))
    }

    /// Moves a server to a pool, and with `seconds` at a moment without a call.
    pub(crate) fn move_to_pool(self, id: ServerId, to: &PoolRef, seconds: Option<u32>) -> Decided {
        check_range(
            "deadline_seconds",
            seconds.unwrap_or(0),
            0,
            MAX_DEADLINE_SECONDS,
        )?;
        if seconds.is_some() {
            self.base.refuse_if_busy(
                self.base.server(id, Privilege::ServerTakeover)?,
                Task::is_move_awaiting_idle,
            )?;
        }
        let events = self.failover_rules().start_move_to_pool(id, to)?;
        Ok(if let Some(seconds) = seconds {
            self.base.with_wait_for_idle(events, seconds)
        } else {
            events
        })
    }

    fn start_stop_task(self, id: ServerId, grace: Option<u32>) -> Decided {
        let server = self.base.server(id, Privilege::ServerOperate)?;
        if self.inventory().state_of(server) != ServerPhase::Running {
            return self.server_rules().set_power(id, false, grace);
        }
        let grace_seconds = grace.map_or(Ok(server.profile.grace_seconds), checked_grace)?;
        self.base
            .refuse_if_busy(server, |task| task.has_own_epoch() || task.awaits_idle())?;
        self.base.require_active_host(server.place.host)?;
        self.base.start_task(
            Some(server.subject()),
            server.place.clone(),
            TaskKind::Stop { grace_seconds },
        )
    }

    /// Continues a task whose deadline has passed while its server still has calls.
    pub(super) fn end_overdue_wait(self, task: &Task) -> Option<Vec<Event>> {
        if self.failover().waits_for_failover(task) {
            return None;
        }
        let is_overdue = task.awaits_idle()
            && task
                .deadline
                .is_some_and(|deadline| deadline <= self.base.now.log);
        #[cfg(bug = "idle_not_awaited")]
        let is_overdue =
            is_overdue || (task.awaits_idle() && log_format::planted::is_on("idle_not_awaited"));
        let may_have_calls = task
            .server()
            .and_then(|id| self.inventory().server(id))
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
