//! The rules that start, stop and restart a server, and that end the tasks in the way of a command.

use log_format::event::{Event, Privilege, ServerPowerSet, TaskKind, TaskOutcome};
use log_format::ids::ServerId;

use super::Rules;
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, Server, ServerPhase, Task, checked_grace, server_busy_error};

impl Rules<'_> {
    pub(crate) fn set_power(self, id: ServerId, is_on: bool, grace: Option<u32>) -> Decided {
        let server = self.base.server(id, Privilege::ServerOperate)?;
        let default_grace = if self.base.is_provider() {
            self.customers().provider_grace_seconds(server)
        } else {
            server.profile.grace_seconds
        };
        let grace_seconds = grace.map_or(Ok(default_grace), checked_grace)?;
        if is_on {
            self.site_rules().refuse_if_at_site(server)?;
        } else if let Some(away) = self.sites().taken_over_by(id).filter(|away| !away.is_off) {
            let detail = format!(
                "the site {} runs {}; stop it there",
                away.site, server.profile.name
            );
            return Err(Refused::conflict("taken_over", detail));
        }
        let state = self.inventory().state_of(server);
        if state == ServerPhase::Deleting {
            self.base
                .refuse_if_busy(server, Task::controls_start_and_stop)?;
        }
        let wanted = if is_on {
            ServerPhase::Running
        } else {
            ServerPhase::Stopped
        };
        let is_already_in_state =
            state == wanted && !self.inventory().awaits_power_from_batch(id, !is_on);
        let cancellations = if is_on {
            self.cancel_waiting_stop(id)
        } else {
            Vec::new()
        };
        let power_event = (!is_already_in_state).then(|| {
            ServerPowerSet {
                subject: server.subject(),
                is_on,
                grace_seconds,
            }
            .into()
        });
        Ok(cancellations.into_iter().chain(power_event).collect())
    }

    /// Cancels a stop that waits for a moment without a call. A start or a restart does that, since
    /// the newer command wins.
    fn cancel_waiting_stop(self, id: ServerId) -> Vec<Event> {
        let waiting = self.inventory().waiting_stops(id);
        waiting
            .flat_map(|task| {
                self.base
                    .end_task(task, TaskOutcome::Cancelled(self.base.actor()))
            })
            .collect()
    }

    /// Starts a task that stops a server, whose host then starts it again. A server that is
    /// switched off is only started.
    pub(crate) fn restart(self, id: ServerId) -> Decided {
        let server = self.base.server(id, Privilege::ServerOperate)?;
        self.base.refuse_if_busy(server, |task| {
            task.controls_start_and_stop() || task.has_own_epoch()
        })?;
        if !server.is_on {
            return self.set_power(id, true, None);
        }
        self.base.require_active_host(server.place.host)?;
        if self.inventory().pool_broken_since(&server.place).is_some() {
            let name = &server.profile.name;
            let pool = &server.place.pool;
            let detail = RefusalText::advised(
                format!("{name} would not start again while its pool {pool} takes no writes"),
                "see `palisade alerts`",
            );
            return Err(Refused::conflict("host_not_ready", detail));
        }
        let started = self.base.start_task(
            Some(server.subject()),
            server.place.clone(),
            TaskKind::Restart,
        )?;
        // A restart that still waits for a moment without a call would be a second one.
        let waiting = self
            .base
            .tasks_on(id)
            .filter(|task| task.work == TaskKind::Restart && task.awaits_idle());
        let replaced = waiting
            .flat_map(|task| {
                self.base
                    .end_task(task, TaskOutcome::Cancelled(self.base.actor()))
            })
            .collect();
        Ok([self.cancel_waiting_stop(id), replaced, started].concat())
    }

    /// Whether a task ends only when its silent host comes back.
    pub(crate) fn waits_for_silent_host(self, task: &Task) -> bool {
        task.is_replacing_volume() && self.base.silent_since(task.at.host).is_some()
    }

    /// Ends the server's tasks that match `may_be_ended`, or refuses if it has any other task.
    pub(crate) fn end_tasks_or_refuse(
        self,
        server: &Server,
        may_be_ended: impl Fn(&Task) -> bool,
    ) -> Decided {
        if let Some(task) = self
            .base
            .tasks_on(server.id)
            .find(|task| !may_be_ended(task))
        {
            return Err(server_busy_error(server, task));
        }
        let ending = |task: &Task| {
            if task.target_owns_server() {
                TaskOutcome::Completed
            } else {
                TaskOutcome::Cancelled(self.base.actor())
            }
        };
        Ok(self
            .base
            .tasks_on(server.id)
            .flat_map(|task| self.base.end_task(task, ending(task)))
            .collect())
    }
}
