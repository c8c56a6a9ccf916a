//! API responses about the servers of a host that is down: their failover, and what their takeover
//! waits for.

use api_types::Time;
use api_types::compute::{FailoverState, ServerFailover, TaskWait, WaitCode, format_seconds};
use log_format::event::{Step, TaskKind};
use log_format::time::Timestamp;
use projections::common::moment;
use projections::failover::plan::watch::takeover_wait;
use projections::inventory::{OutageReason, Server, Task};

use super::task::describe_wait_for_host;
use super::{ComputeView, escape_for_display};

impl ComputeView<'_> {
    pub(super) fn failover(self, server: &Server) -> Option<ServerFailover> {
        let outcome = self
            .compute
            .failover()
            .failover_decision(server, self.now)?;
        let detail = match outcome {
            Ok(recovery)
                if matches!(
                    self.compute.networks().outage_of(server),
                    Some((OutageReason::Uplink, _))
                ) =>
            {
                format!(
                    "it moves to host {}, which reaches its network",
                    self.host_name(recovery.host)
                )
            }
            Ok(recovery)
                if let Some(end) = self
                    .compute
                    .inventory()
                    .cold_start_wait_until(server.place.host)
                    .filter(|end| self.now < *end) =>
            {
                format!(
                    "the other hosts have just started, so its own may only be late; it fails over to host {} at {}",
                    self.host_name(recovery.host),
                    moment(end)
                )
            }
            Ok(recovery) => {
                let age = recovery
                    .point
                    .map(|point| format_seconds(self.now.since(point.taken_at).as_secs()));
                let data = age.map_or_else(
                    || "with every write".to_owned(),
                    |age| format!("from a recovery point that is {age} old"),
                );
                let target_name = self.host_name(recovery.host);
                if self.may_still_be_running(server) {
                    format!(
                        "nobody knows yet whether it answers; if it is silent, it fails over to host {target_name}, {data}"
                    )
                } else if self.has_fallen_silent(server) {
                    format!(
                        "it is silent on the phones' network, so it fails over to host {target_name}, {data}"
                    )
                } else {
                    format!("it fails over to host {target_name} once its lease has ended, {data}")
                }
            }
            Err(hold) => escape_for_display(&self.hold_text(server, hold)),
        };
        Some(ServerFailover {
            state: if outcome.is_ok() {
                FailoverState::Waiting
            } else {
                FailoverState::Held
            },
            reason: outcome.err().map(|hold| hold.name().into()),
            detail,
            not_before: self.failover_time(server).map(Time::from),
        })
    }

    /// When a server's lease ends, if its host or the host's engine service is down.
    fn failover_time(self, server: &Server) -> Option<Timestamp> {
        let since = self.compute.inventory().down_since(server.place.host)?;
        if !self.compute.failover().has_lease(server) {
            return None;
        }
        let lease_end = || since.after(self.compute.failover().wait_after_renewal(server));
        let end = match self.compute.failover().is_kept_by_gateway(server) {
            true => self.compute.failover().unanswered_since(server.id)?,
            false => self
                .compute
                .failover()
                .lease_end(server)
                .unwrap_or_else(lease_end),
        };
        Some(end).max(
            self.compute
                .inventory()
                .cold_start_wait_until(server.place.host),
        )
    }

    /// How long a takeover waits for the lease of a host that cannot stop the server.
    pub(super) fn lease_wait(self, task: &Task) -> Option<(TaskWait, String)> {
        let server = self.compute.inventory().server(task.server()?)?;
        let host = task.at.host;
        let is_waiting = matches!(
            task.work,
            TaskKind::Takeover {
                is_forced: false,
                ..
            }
        ) && self.compute.failover().has_lease(server)
            && (self.compute.failover().may_proceed_at_lease_end(task)
                || task.is_before(Step::Stop));
        let host_name = self.host_name(host);
        let lease_end = self.compute.failover().lease_end(server);
        let is_claimed = self.compute.failover().is_gateway_fence_armed(server.id)
            && self.compute.failover().needs_claims(server);
        let long_lease = if is_claimed {
            None
        } else {
            self.long_lease_until(host)
        };
        let code = match long_lease {
            _ if !is_waiting => return None,
            Some(_) => WaitCode::LongLease,
            None if lease_end.is_some() => WaitCode::HostSilent,
            None if self.compute.inventory().host(host)?.is_answering => return None,
            None => WaitCode::EnginesSilent,
        };
        if is_claimed {
            let (wait, cause) = describe_wait_for_host(code, host_name);
            let claims = "the takeover claims the server on the phones' network, and waits until it is silent there";
            return (!task.is_before(Step::Stop)).then(|| (wait, format!("{cause}; {claims}")));
        }
        let until = lease_end.filter(|lease_end| self.now < *lease_end);
        let latest_end = match until {
            Some(lease_end) => lease_end,
            None if lease_end.is_some() && task.is_before(Step::Stop) => return None,
            // A new leader counts from its election, and the target from the start of this step.
            None => {
                let step_started_at = task.done.last().map_or(task.started_at, |done| done.at);
                step_started_at.after(takeover_wait(self.compute.failover(), server))
            }
        };
        let seconds = latest_end.since(self.now).as_secs().max(1);
        let (wait, cause) = describe_wait_for_host(code, host_name);
        let time_left = format_seconds(seconds);
        let sentence = match until {
            Some(lease_end) => {
                format!(
                    "{cause}; the takeover waits {time_left} for the end of the lease, until {}",
                    moment(lease_end)
                )
            }
            None => {
                format!("{cause}; the takeover waits up to {time_left} for the end of the lease")
            }
        };
        Some((
            TaskWait {
                lease_seconds: Some(seconds),
                lease_until: until.map(Time::from),
                ..wait
            },
            sentence,
        ))
    }
}
