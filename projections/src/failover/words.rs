//! Texts that explain why a server does not fail over or does not leave a drained host.

use std::time::Duration;

use log_format::event::{Problem, TaskOutcome};
use log_format::ids::HostId;
use log_format::time::format_seconds;

use super::Failover;
use super::automatic::{FailoverHold, MAX_FAILOVERS_AN_HOUR};
use super::drain::DrainState;
use crate::common::actor_name;
use crate::inventory::{AlertContext, Server, Task};
use crate::networks::Dependence;

impl<'a> Failover<'a> {
    /// Why a server does not fail over by itself.
    pub(crate) fn hold_text(self, server: &Server, hold: FailoverHold) -> String {
        let format_duration = |time: Duration| format_seconds(time.as_secs());
        let reason = match hold {
            FailoverHold::NoLease => {
                "it has no lease, so it may still be on the network".to_owned()
            }
            FailoverHold::ManyHosts => {
                "several hosts fell silent at once, so the fault may be in the network".to_owned()
            }
            FailoverHold::Repeated => {
                format!("it has had {MAX_FAILOVERS_AN_HOUR} failovers within an hour")
            }
            FailoverHold::NoTarget => "no host that could run it has a recovery point".to_owned(),
            FailoverHold::TooOld { age, limit } => format!(
                "its recovery point was {} old when its host failed, and its job allows {}",
                format_duration(age),
                format_duration(limit)
            ),
            FailoverHold::Outdated => {
                "its recovery points are from before it got other data, as by a rollback".to_owned()
            }
            FailoverHold::NoRoom => {
                "no host with its recovery point has enough memory and room".to_owned()
            }
            FailoverHold::AddressStays => {
                "its address, or the other servers of its network, would not follow it".to_owned()
            }
        };
        match self.last_failover_problem(server) {
            Some(problem) => format!("{reason}; the last failover failed: {}", problem.detail),
            None => reason,
        }
    }

    /// The problem of a server's newest failed failover since its host went down.
    fn last_failover_problem(self, server: &Server) -> Option<&'a Problem> {
        let (_, since) = self.networks().outage_of(server)?;
        let task = self
            .inventory()
            .failed_failover(server.id)
            .filter(|task| since <= task.started_at)?;
        if let Some((_, TaskOutcome::Failed(problem))) = &task.end {
            Some(problem)
        } else {
            None
        }
    }

    /// Why phones depend on one host to reach a server of another host, and how to end that
    /// dependence.
    pub(crate) fn dependence_text(
        self,
        context: AlertContext<'_>,
        host: HostId,
        server: &Server,
        address: std::net::IpAddr,
        dependence: Dependence,
    ) -> (String, String) {
        let host = context.host_name(host);
        let name = &server.profile.name;
        let network = self
            .networks()
            .network_with(address)
            .map_or("NAME", |network| &network.name);
        let (what, remedy) = match dependence {
            Dependence::ForwardAtHost => (
                format!("has its forwards at {address}, an address of {host}"),
                format!(
                    "`palisade server forward move {name} --at ADDRESS` moves them, and its phones then need that address"
                ),
            ),
            Dependence::SharedAddress => (
                format!("has its forwards at {address}, which another server keeps at {host}"),
                "move or stop that server".to_owned(),
            ),
            Dependence::HookPending => (
                format!("is reached through {host} until the hook has switched {address}"),
                "wait for the hook".to_owned(),
            ),
            Dependence::HookFailed => (
                format!("is reached through {host}, since the hook fails to switch {address}"),
                "`palisade network list` has its error; meanwhile switch the address at the provider"
                    .to_owned(),
            ),
            Dependence::RouteStays => (
                format!("may be reached through {host}, since nothing moves the route of {address}"),
                format!(
                    "switch the route at the provider, or run `palisade network set {network} --on-move HOOK`"
                ),
            ),
        };
        (format!("{name} {what}"), remedy)
    }

    /// Why a server does not leave a drained host, or does not return to it.
    pub(crate) fn drain_problem(
        self,
        context: AlertContext<'_>,
        host: HostId,
        state: DrainState<'_>,
    ) -> Option<String> {
        let describe_failure = |task: Option<&Task>| match task.and_then(|task| task.end.as_ref()) {
            Some((_, TaskOutcome::Failed(problem))) => {
                format!("its move failed: {}", problem.detail)
            }
            Some((_, TaskOutcome::Cancelled(by))) => {
                format!("its move was cancelled by {}", actor_name(by))
            }
            Some((_, TaskOutcome::Completed)) => "it was moved again afterwards".to_owned(),
            None => "its move failed".to_owned(),
        };
        let name = context.host_name(host);
        match state {
            DrainState::NoRoom if self.inventory().is_away(host) => {
                Some(format!("host {name} does not answer"))
            }
            DrainState::NoRoom if self.inventory().is_draining(host) => Some(
                "no other host has the memory, the kind of pool and the networks for it".to_owned(),
            ),
            DrainState::NoRoom => Some(format!(
                "host {name} has no room for it, or a host does not answer"
            )),
            DrainState::Failed(task) => Some(describe_failure(task)),
            DrainState::Queued | DrainState::Moving(_) | DrainState::Done => None,
        }
    }
}
